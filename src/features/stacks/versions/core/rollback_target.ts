/** Chooses the version of a stack to which a rollback returns. */
import type { Deployment } from "../../records/model/stack.ts";
import { hasRun, type StackHistoryEntry } from "./history.ts";
import { type Content, runsTheSame } from "./same_versions.ts";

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
