import type { Task } from "./task.ts";

/** The scheduler's reasons about data, as `src/core/volumes/reasons.ts` words them. */
const OWN_NODE = /^waits for a node of its own/;
const ABOUT_DATA = /^waits for (volume|folder|the \w+ of|a node of its own)|^its volumes are on/;
const LASTING = /^its volumes are on|, (which was removed|which takes no tasks|where it is|but )/;

type Waiting = {
  readonly DesiredState?: string;
  readonly Status: { readonly State: string; readonly Err?: Task["Status"]["Err"] };
};

/** Why a task waits for its data; undefined if it does not. */
export function dataWait({ DesiredState = "", Status }: Waiting): string | undefined {
  const isWanted = ["ready", "running", "complete"].includes(DesiredState);
  return isWanted && Status.State === "pending" && ABOUT_DATA.test(Status.Err ?? "")
    ? Status.Err
    : undefined;
}

/** Whether a replica waits because each node has the data of another replica. */
export const waitsForOwnNode = (task: Waiting): boolean => OWN_NODE.test(dataWait(task) ?? "");

/** Whether only a person can end the task's wait. A node that is down can return by itself. */
export const waitsForPerson = (task: Waiting): boolean =>
  waitsForOwnNode(task) || LASTING.test(dataWait(task) ?? "");
