import type { TaskRow } from "@/src/api/ui/rows.ts";
import { isTerminal, type TaskState } from "@/src/model/tasks/task_state.ts";

/** Whether a task still occupies its addresses and its resources on the node. */
const isAlive = ({ state }: Pick<TaskRow, "state">) => !isTerminal(state as TaskState);

/** The resources that tasks have reserved on their node, and the number of running tasks. */
export function reserved(
  tasks: readonly Pick<TaskRow, "state" | "cpus" | "memory">[],
  nodeState = "ready",
) {
  const there = tasks.filter(isAlive);
  return {
    cpus: there.reduce((sum, task) => sum + task.cpus, 0),
    memory: there.reduce((sum, task) => sum + task.memory, 0),
    running: nodeState === "down" ? 0 : there.filter((task) => task.state === "running").length,
  };
}

/** The number of addresses that tasks use, by network id. */
export function addressesOf(
  tasks: Iterable<Pick<TaskRow, "state" | "addresses">>,
): ReadonlyMap<string, number> {
  const used = new Map<string, number>();
  for (const task of tasks) {
    if (!isAlive(task)) continue;
    for (const { network } of task.addresses) used.set(network, (used.get(network) ?? 0) + 1);
  }
  return used;
}
