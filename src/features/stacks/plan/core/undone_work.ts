/** Lists the work of others that a deployment would undo. A client asks its person about it. */
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import { keptSecrets, undoneUpdates } from "../../project_files/core/updated_files.ts";
import { undoneDeployments } from "../../versions/core/newer_deployments.ts";
import { textsOf } from "../../versions/core/version_texts.ts";
import type { CheckContext } from "./check_context.ts";
import { appliedPlan } from "./complete_plan.ts";
import { type Domain, domainName } from "@/src/model/domains/domain.ts";
import { claimOf } from "@/src/model/domains/protected_domains.ts";
import { DOMAIN_LABEL, LOGINS_LABEL } from "@/src/model/domains/service_domains.ts";
import { EVERYBODY } from "@/src/model/networks/address_lists.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { domainsOf } from "../../protection/model/routing.ts";
import { isDirect } from "../../versions/core/edits.ts";

const LABELS: Readonly<Record<Kind, string>> = { Logins: LOGINS_LABEL, Allow: DOMAIN_LABEL };

/** One sentence for each newer deployment, `secret update`, `config update` and lifted restriction. */
export function undoneWork(context: CheckContext, plan: StackPlan): string[] {
  const { view, draft, input } = context;
  return [
    ...newerDeployments(context, plan),
    ...undoneUpdates(view, draft.files),
    ...input.request.Run ? [] : liftedRestrictions(view, appliedPlan(plan, input.request)),
  ];
}

function newerDeployments({ view, input, draft }: CheckContext, plan: StackPlan): string[] {
  const { stack, request, source, parsed } = input;
  const { Folder: folder, Repo, Takeover, Run } = request;
  // Git is the source of its stacks, and the other two keep what runs.
  if (!folder || Repo || Takeover || Run) return [];
  const { services, gone } = appliedPlan(plan, request);
  if (gone.length === 0 && services.every(({ step }) => step === "none")) return [];
  const contents = { mounts: folder.Paths ?? [], files: draft.files };
  return undoneDeployments(view, {
    stack,
    folder,
    texts: () => textsOf({ ...source, File: parsed.kept }, contents),
    keptSecrets: keptSecrets(draft.files),
    dropsEdits: request.DropsEdits === true,
  });
}

type Kind = "Logins" | "Allow";

/** One sentence for each service whose new labels admit more than a command has. */
function liftedRestrictions(view: View, { services }: StackPlan): string[] {
  const sentences = services.flatMap(({ name, current, spec }) => {
    const edits = view.get("edit", name)?.Changes.filter(isDirect) ?? [];
    return (["Logins", "Allow"] as const).flatMap((kind) => {
      const edit = edits.find(({ Field }) => Field.endsWith(LABELS[kind]));
      const domain = edit && current && widenedDomain(current.Spec, spec, kind);
      if (!domain) return [];
      const restricted = `${edit.Author} has restricted ${domainName(domain)}`;
      return `service ${name}: ${restricted}, and your files admit more visitors there`;
    });
  });
  return [...new Set(sentences)];
}

/** Labels that say nothing widen nothing, because a domain keeps its protection. */
function widenedDomain(current: ServiceSpec, next: ServiceSpec, kind: Kind): Domain | undefined {
  const { domains, removesLogins } = claimOf(next, domainsOf(next));
  return domainsOf(current).find((before) => {
    const admitted = before[kind];
    const after = domains.find((domain) => domainName(domain) === domainName(before));
    if (!after || !admitted || admitted.includes(EVERYBODY)) return false;
    if (kind === "Logins" && removesLogins) return true;
    return after[kind]?.some((entry) => !admitted.includes(entry));
  });
}
