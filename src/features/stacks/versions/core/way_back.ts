/** Tells the list of problems how a failing service of a stack gets back to a version that works. */
import { shellWord } from "@/src/base/shell_words.ts";
import type { WayBack } from "@/src/core/problems/services.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { NextStep } from "@/src/model/app_verdict.ts";
import { action } from "@/src/model/problem.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { deployedBy } from "./changed_services.ts";
import { hasRun, historyOf, type StackHistoryEntry } from "./history.ts";
import { rollbackTarget } from "./rollback_target.ts";

export function wayBack(view: View, service: Service): WayBack | undefined {
  const stack = service.Spec.Labels?.[STACK_LABEL];
  const history = stack ? historyOf(view, stack).filter(hasRun) : [];
  if (!history[0]) return undefined;
  // After a deployment, a rollback of only the service would leave the app's file broken.
  const isDueToDeployment = deployedBy(view, history[0].version).includes(service.ID);
  return {
    step: isDueToDeployment ? stackRollback(history) : undefined,
    hasPreviousFailed: hasPreviousFailed(history, service),
  };
}

function stackRollback(history: readonly StackHistoryEntry[]): NextStep | undefined {
  const isFailing = true;
  const working = rollbackTarget(history, isFailing)?.version;
  if (!working) return undefined;
  const { Stack, Number } = working;
  const isDefault = rollbackTarget(history)?.version === working;
  return {
    Aim: "To go back to the last version that worked",
    Command: `fleet stack rollback ${isDefault ? "" : `--to ${Number} `}${shellWord(Stack)}`,
    Actions: [{ ...action("Roll back…", `#/stack/${Stack}/edit/${Number}`, "deployer"), Stack }],
  };
}

/** Whether the service has failed in the deployment that gave it its `PreviousSpec`. */
function hasPreviousFailed(history: readonly StackHistoryEntry[], service: Service): boolean {
  const previousIndex = service.PreviousSpecVersion?.Index ?? -1;
  for (const { deployment } of history) {
    const progress = deployment?.Services.find(({ ID, Changed }) => ID === service.ID && Changed);
    if (!progress || progress.Spec > previousIndex) continue;
    // A person may have mended the service since.
    const isLaterSpec = progress.Spec < previousIndex;
    if (isLaterSpec || deployment!.Result === "converged") return false;
    return progress.State === "failed" || progress.Trouble !== undefined;
  }
  return false;
}
