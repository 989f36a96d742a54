/** The words for an app's best way out of lost data. */
import type { Recovery } from "@/src/model/problem.ts";
import type { Way } from "@/src/model/tasks/wait.ts";
import { dateTime } from "./format.ts";

const LABELS = {
  copy: "Fail over",
  backup: "Restore the backup",
  aside: "Restore set-aside data",
  older: "Use older data",
  reset: "Start empty",
} as const;

/** Whether the step gives up data, and puts nothing of a known time in its place. */
export const givesUp = ({ At }: Way): boolean => At === undefined;

/** Whether a backup of the whole stack is the best source of all its lost data. */
const isWhole = ({ ID, Steps }: Recovery): boolean =>
  Steps.every(({ Stack }) => Stack !== undefined && ID === `stack/${Stack}`);

export const recoveryPage = (recovery: Recovery): string =>
  isWhole(recovery) ? `#/${recovery.ID}/restore` : `#/volumes/recover/${recovery.ID}`;

export function recoveryLabel(recovery: Recovery): string {
  if (isWhole(recovery)) return "Restore the whole app";
  const { Steps } = recovery;
  const labels = new Set(
    Steps.map((step) =>
      step.Kind === "reset" && step.Node ? "Use other data" : LABELS[step.Kind ?? "reset"]
    ),
  );
  if (labels.size === 1) return [...labels][0]!;
  return labels.has(LABELS.reset) ? "Recover, partly empty" : "Recover";
}

/** One or two sentences. Of several sources, the oldest counts. */
export function recoveryLoss({ Steps }: Recovery): string {
  const [oldest] = Steps.flatMap(({ At }) => At ? [Date.parse(At)] : []).sort((a, b) => a - b);
  const gone = Steps.filter(givesUp).flatMap(({ Names = [] }) => Names);
  return [
    ...gone.length > 0
      ? [`Loses all data of ${gone.join(", ")}: no copy or backup is available.`]
      : [],
    ...oldest === undefined ? [] : [`Loses what was written after ${dateTime(oldest)}.`],
  ].join(" ");
}
