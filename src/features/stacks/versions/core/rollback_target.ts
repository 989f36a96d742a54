/** Chooses the version of a stack to which a rollback returns, and advises that rollback. */
import type { Deployment } from "../../records/model/stack.ts";
import { hasRun, historyOf, type StackHistoryEntry } from "./history.ts";
import { type Content, runsTheSame } from "./same_versions.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { WayBack } from "@/src/core/problems/services.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { NextStep } from "@/src/model/app_verdict.ts";
import { action } from "@/src/model/problem.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { deployedBy } from "./changed_services.ts";

/**
 * The version to which a rollback returns: the newest earlier one that differs from the present
 * one, and that nobody has given up. A version is given up if its safe update was undone, if it has
 * failed and the present version is a return to one from before it, or if its own changes have
 * failed and the present version fails too.
 * @param history newest first
 * @param isFailing whether the present version fails
 */
export function rollbackTarget(
  history: readonly StackHistoryEntry[],
  isFailing: boolean = hasFailed(history[0]?.deployment),
): StackHistoryEntry | undefined {
  // A version with `Repeats` runs the same as the version before it, so that one is the present.
  const [newest, ...earlier] = history[0]?.version.Repeats ? history.slice(1) : history;
  if (!newest) return undefined;
  // A rollback keeps the newer secrets, so they do not tell which version it has restored.
  const isLikeNewest = earlier.map((kept) =>
    hasRun(kept) && runsTheSame(withoutSecrets(kept.version), withoutSecrets(newest.version))
  );
  const isGivenUp = ({ deployment }: StackHistoryEntry, index: number): boolean => {
    if (deployment?.Undone) return true;
    // A higher index is an older version. If one of those is like the present, a rollback has
    // skipped this version.
    const wasRolledBackOver = isLikeNewest.includes(true, index + 1);
    if (!deployment || !hasFailed(deployment)) return false;
    return wasRolledBackOver || (isFailing && !failsOnlyUntouched(deployment));
  };
  // If the newest version was aborted, it has changed nothing, so any earlier one differs from it.
  return earlier
    .filter((kept, index) => hasRun(kept) && !isGivenUp(kept, index))
    .find((kept) => !hasRun(newest) || !runsTheSame(kept.version, newest.version));
}

/** Leaves out the configs and secrets among the parts. */
const withoutSecrets = ({ Parts, ...rest }: Content): Content => ({
  ...rest,
  ...(Parts && { Parts: { ...Parts, Files: [] } }),
});

/**
 * A task's error (`Trouble`) counts too, because a person often rolls back a version that crashes
 * before its deployment has a result.
 */
function hasFailed(deployment: Deployment | undefined): boolean {
  if (!deployment || deployment.Result === "converged") return false;
  return deployment.Result === "failed" || deployment.Services.some(({ Trouble }) => Trouble);
}

/** Such a failure, as of a domain with a wrong port, says nothing about the version's changes. */
function failsOnlyUntouched({ Services }: Deployment): boolean {
  const failing = Services.filter(({ State, Trouble }) => State === "failed" || Trouble);
  return failing.length > 0 && failing.every(({ Changed }) => !Changed);
}

/** Tells the list of problems how a failing service of a stack gets back to a version that works. */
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
