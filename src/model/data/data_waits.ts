/**
 * Questions about a task that cannot start because of its data, and the advice for each cause. The
 * cause is the `Kind` of the task's `Wait`; `tasks/wait.ts` explains the kinds.
 */
import { type Task, waitOf } from "../tasks/task.ts";
import type { Wait } from "../tasks/wait.ts";

/** What ends one kind of wait. */
interface Remedy {
  /** Whether only a person can end the wait. A node that is down can return by itself. */
  readonly needsPerson?: true;
  advice(wait: Wait): string;
}

const MAKE_FIT = "change its constraints or reservations, so that the node with its data fits";

/**
 * Advice for the case that the data does not return. `Ways` are the commands that would let the
 * task start. The risky ones are left out, because people follow advice without knowing what it
 * costs.
 */
function adviceIfLost({ Ways = [] }: Wait): string {
  const way = Ways.find(({ Risky }) => !Risky);
  return way ? `if the data is lost for good, ${way.Text}` : "there is no usable copy or backup";
}

const REMEDIES: Partial<Record<Wait["Kind"], Remedy>> = {
  "data-busy": { advice: () => "wait until that is done" },
  "data-no-room": { advice: () => "give the node with its data what it lacks, or ask for less" },
  "data-barred": { needsPerson: true, advice: () => MAKE_FIT },
  "data-node-down": {
    advice: (wait) => `start ${wait.Node} and its agent again; ${adviceIfLost(wait)}`,
  },
  "data-node-removed": {
    needsPerson: true,
    advice: (wait) => `join ${wait.Node} to the cluster again; ${adviceIfLost(wait)}`,
  },
  "data-missing": {
    needsPerson: true,
    advice: (wait) => `mount the disk with the data on ${wait.Node} again; ${adviceIfLost(wait)}`,
  },
  "data-other": {
    needsPerson: true,
    advice: (wait) =>
      `mount the disk or put the data back on ${wait.Node}; or ${wait.Ways?.at(-1)?.Text}`,
  },
  "data-writer": { advice: () => "stop that container" },
  "data-unmounted": { advice: ({ Ways }) => Ways?.[0]?.Text ?? "" },
  "data-unheard": {
    advice: (wait) => `start ${wait.Node} and its agent again; ${wait.Ways?.[0]?.Text}`,
  },
  "data-lost": { needsPerson: true, advice: adviceIfLost },
  "data-apart": {
    needsPerson: true,
    advice: () =>
      "make one of the two nodes active and allowed for all tasks with this data, " +
      "or give the service a volume of its own",
  },
  "data-of-sibling": {
    needsPerson: true,
    advice: () => "add a node or bring one back, or run fewer replicas",
  },
} satisfies Record<Extract<Wait["Kind"], `data-${string}`>, Remedy>;

const remedyOf = (task: Task): Remedy | undefined => REMEDIES[waitOf(task)?.Kind ?? "other"];

/** Why a task waits for its data; undefined if it does not. */
export const dataWait = (task: Task): string | undefined => remedyOf(task) && task.Status.Err;

/**
 * Whether a task waits for data that is gone, or whose node is. Only such a wait offers a way to
 * start with other data, and only such a way has a `Kind`.
 */
export const waitsForLostData = ({ Wait }: Task): boolean =>
  Wait?.Ways?.some(({ Kind }) => Kind !== undefined) ?? false;

/** Whether a replica waits because each node has the data of another replica. */
export const waitsForOwnNode = (task: Task): boolean => waitOf(task)?.Kind === "data-of-sibling";

/** Whether only a person can end the task's wait for its data. */
export const waitsForPerson = (task: Task): boolean => remedyOf(task)?.needsPerson ?? false;

/** For `fleet doctor` and the dashboard. Undefined if the task does not wait for its data. */
export function dataAdvice(task: Task): { problem: string; advice: string } | undefined {
  const wait = waitOf(task);
  const remedy = remedyOf(task);
  if (!wait || !remedy) return undefined;
  return { problem: wait.Problem, advice: wait.Command ?? remedy.advice(wait) };
}
