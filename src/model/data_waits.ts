import type { Task } from "./task.ts";

/** The scheduler's reasons about data, as `src/core/data/reasons.ts` words them. */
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

/** The advice for a task that waits for its data. `fleet doctor` and the dashboard show it. */
export interface DataAdvice {
  /** What is wrong, without the ways out. */
  readonly problem: string;
  /** What to do. It never gives up data, and names what a command loses. */
  readonly advice: string;
}

/**
 * Reads the reason of a pending task, as `core/data/reasons.ts` writes it. Returns undefined if
 * the task does not wait for data. The reason also tells how to start empty or to share a volume.
 * The advice leaves these out, because people follow advice without knowing what it costs.
 */
export function dataAdvice(reason: string): DataAdvice | undefined {
  if (!ABOUT_DATA.test(reason)) return undefined;
  const [first = "", ...ways] = reason.split(/; (?=start |restore |if replicas )/);
  const [, problem = first, command] = /^(.*?): (fleet .*)$/.exec(first) ?? [];
  if (command !== undefined) return { problem, advice: command };
  if (OWN_NODE.test(problem)) {
    return { problem, advice: "add a node or bring one back, or run fewer replicas" };
  }
  if (problem.startsWith("its volumes are on")) {
    return {
      problem,
      advice: "make one of the two nodes active and allowed for all tasks with this data, " +
        "or give the service a volume of its own",
    };
  }
  const [, node = "its node"] = / on (\S+), (?:which|where) /.exec(problem) ?? [];
  const back = problem.includes("was removed")
    ? `join ${node} to the cluster again`
    : problem.includes("is missing")
    ? `mount the disk with the data on ${node} again`
    : /which is (down|disconnected)/.test(problem)
    ? `start ${node} and its agent again`
    : undefined;
  if (back === undefined) {
    const isBrief = /^waits for the|being moved|not reported yet/.test(problem);
    return {
      problem,
      advice: isBrief
        ? "wait until that is done"
        : "change its constraints or reservations, so that the node with its data fits",
    };
  }
  const way = ways.find((text) => !/^start (empty|with older data)/.test(text));
  return {
    problem,
    advice: way
      ? `${back}; if the data is lost for good, ${way}`
      : `${back}; there is no copy or backup`,
  };
}
