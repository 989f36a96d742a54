/** Lists the work of others that a deployment would undo. A client asks its person about it. */
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import { undoneUpdates } from "../../project_files/core/updated_files.ts";
import { undoneDeployments } from "../../versions/core/newer_deployments.ts";
import { textsOf } from "../../versions/core/version_texts.ts";
import { liftedRestrictions } from "./lifted_restrictions.ts";
import type { CheckContext } from "./check_context.ts";
import { appliedPlan } from "./complete_plan.ts";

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
    dropsEdits: request.DropsEdits === true,
  });
}
