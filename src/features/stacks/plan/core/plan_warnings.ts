/** Lists what a person should know about a deployment, although it does not stop the deployment. */
import { stackWarnings } from "@/src/core/stack/check/warnings.ts";
import { rulesOf, rulesOfServices } from "@/src/core/stack/rules.ts";
import { openPortWarnings } from "@/src/model/domains/open_ports.ts";
import { keptWarnings } from "@/src/features/domains/model/kept_protection.ts";
import { domainsOfService } from "@/src/features/domains/model/served_domains.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Loss } from "../../data/core/lost_data.ts";
import { dataChanges } from "../../data/core/data_changes.ts";
import { findRename } from "../../data/core/renamed_project.ts";
import { startWithout } from "../../request/lost_data.model.ts";
import type { FirstNodes } from "../../placement/core/first_nodes.ts";
import { changedNetworks } from "./changed_networks.ts";
import type { CheckContext } from "./check_context.ts";
import { appliedPlan } from "./complete_plan.ts";
import { hasDeployers } from "./untrusted_files.ts";
import type { RehearsedPlan } from "./rehearse_plan.ts";
import { olderCopies } from "../../project_files/core/rollback_copies.ts";
import { undoneChanges } from "../../versions/core/undone_changes.ts";
import type { Version } from "../../records/model/stack.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";
import { withCause } from "@/src/base/errors.ts";

/** What the check has found before it lists the warnings. */
interface Remarks {
  /** Sentences about the names that another stack has taken. */
  readonly takenNames: readonly string[];
  /** Sentences about the newer deployments and updates that the plan undoes. */
  readonly undoes: readonly string[];
  /**
   * Sentences about ports at addresses that no node has. The command reports them as failures, so
   * they are left out of the warnings.
   */
  readonly deadPorts: readonly string[];
  /** The lost data without which the services start. */
  readonly givenUp: readonly Loss[];
}

/** @param firstNodes predicts the node on which each new service begins */
export function warningsOf(
  context: CheckContext,
  rehearsed: RehearsedPlan,
  { takenNames, undoes, deadPorts, givenUp }: Remarks,
  firstNodes: FirstNodes,
): string[] {
  const { view, input: { stack, request }, draft } = context;
  const { plan, rehearsal } = rehearsed;
  const rename = findRename(view, stack, request, plan.services.map(({ spec }) => spec));
  return [
    ...changeOfRules(context),
    ...draft.notes,
    ...rehearsed.endlessWaits.warnings,
    // If some accounts have rights to only some stacks, taken names are refusals instead.
    ...hasDeployers(view) ? [] : takenNames,
    ...changedNetworks(view, draft.desired),
    ...rehearsed.newNetworks.flatMap(({ warning }) => warning ?? []),
    ...stackWarnings(draft.desired, plan, clusterOf(view)?.Policy),
    ...rollbackWarnings(context, rehearsed),
    ...undoneChanges(view, {
      plan: appliedPlan(plan, request),
      current: draft.current,
      fromFiles: request.Folder !== undefined,
    }),
    ...undoes,
    ...rehearsed.proxyWarnings,
    ...dataChanges(appliedPlan(plan, request), context.input.rollbackTo !== undefined),
    ...rename?.kind === "warning" ? [rename.sentence] : [],
    ...givenUp.map((loss) => `${loss.Problem}: its services ${startWithout([loss])}`),
    ...rehearsal.warnings.filter((warning) => !deadPorts.includes(warning)),
    ...rehearsed.unplaced,
    ...portWarnings(context, rehearsed, firstNodes),
    ...domainWarnings(rehearsed),
  ];
}

/** `fleet up` reads a file by the rules of Compose, also if the stack has run by those of Swarm. */
function changeOfRules({ input: { stack, request, parsed }, draft }: CheckContext): string[] {
  const running = draft.observed.services.map(({ Spec }) => Spec);
  if (!request.Selection || request.Run || running.length === 0) return [];
  if (rulesOfServices(running) !== "swarm" || rulesOf(parsed.file) !== "compose") return [];
  return [
    `Stack ${stack} changes to the rules of Docker Compose; "fleet stack deploy --rules swarm" changes it back.`,
  ];
}

/** What a rollback does not bring back, and the files that it makes older than the project's. */
function rollbackWarnings(
  { view, input: { rollbackTo }, draft }: CheckContext,
  { plan, rehearsal }: RehearsedPlan,
): string[] {
  if (!rollbackTo) return [];
  return [
    ...notRestored(view, draft.files, rollbackTo),
    ...olderCopies(view, rehearsal.after, plan.services),
  ];
}

/** The ports that belong to another program on their node. */
function portWarnings(
  { input: { takenPorts = new Map() } }: CheckContext,
  { tried }: RehearsedPlan,
  firstNodes: FirstNodes,
): string[] {
  return tried.flatMap((service) => firstNodes.portWarning(service, takenPorts) ?? []);
}

/** The ports that bypass a login, and the protection that the file lacks. */
function domainWarnings({ plan, rehearsal: { after, warnings } }: RehearsedPlan): string[] {
  const services = plan.services.flatMap(({ name }) => after.byName("service", name) ?? []);
  const sentences = services.flatMap((service) => {
    const domains = domainsOfService(after, service);
    return [...openPortWarnings(service.Spec, domains), ...keptWarnings(domains)];
  });
  // The rehearsal has warned only for the services that change.
  return sentences.filter((sentence) => !warnings.some((warning) => warning.endsWith(sentence)));
}

/**
 * Warns of the secrets, configs and images that a rollback to a version of a stack does not bring
 * back. The version's `Parts` list those that it has run with.
 * @param files the secrets and configs as the rollback plans them
 */
function notRestored(
  view: View,
  files: readonly PlannedFile[],
  { Number, Parts, Folder }: Version,
): string[] {
  const version = `version ${Number}`;
  if (!Parts) {
    return [`only the file of ${version} was kept: its configs and image digests are not restored`];
  }
  // Files of the project's folder reach the nodes packed in secrets. These get no warning here.
  const packedSecrets = Folder?.Paths?.flatMap((path) => path.Parts) ?? [];
  const warnings: string[] = [];
  for (const { Kind, Name, ID } of Parts.Files) {
    const idNow = view.byName(Kind, Name)?.ID ?? ID;
    if (idNow === ID || packedSecrets.includes(Name)) continue;
    const getsData = files.some((file) =>
      file.kind === Kind && file.name === Name && file.data !== undefined
    );
    if (getsData) continue;
    const reason = Kind === "config"
      ? "it is external, or its old data was removed"
      : "deploy the old value if the services need it";
    warnings.push(
      withCause(`${Kind} ${Name} has changed since ${version}, and stays as it is`, reason),
    );
  }
  for (const { Name, Image } of Parts.Services) {
    // An image with a digest, as in `nginx:1@sha256:…`, is restored exactly.
    if (Image.includes("@")) continue;
    warnings.push(
      `service ${Name}: ${version} has no digest of ${Image}, so only the tag is restored`,
    );
  }
  return warnings;
}
