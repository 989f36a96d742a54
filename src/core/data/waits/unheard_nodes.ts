/**
 * A cluster that was restored from a backup does not know what has become of its data since. So
 * tasks with data wait while a node is `Unheard`, until it has reported.
 */
import { shellWord } from "../../../base/shell_words.ts";
import { isAwaited, nodeName } from "../../../model/nodes/node.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import type { Wait } from "../../../model/tasks/wait.ts";
import { neededNames } from "../location/task_data.ts";

const MAX_NAMED = 5;

/**
 * The names of the first few nodes that have not reported their data yet. With `task`, only nodes
 * that this task waits for: a task that may start without its data skips those that are down.
 */
export function unheardNodes(view: View, task?: Task): string[] {
  const names: string[] = [];
  for (const node of view.all("node")) {
    if (!node.Unheard) continue;
    // An awaited node is one that the leader still expects to reconnect.
    const isAway = node.Status.State !== "ready" && !isAwaited(node);
    if (!task || !isAway || neededNames(view, task).length > 0) names.push(nodeName(node));
  }
  return names.sort().slice(0, MAX_NAMED);
}

/** The message of a task that waits for the nodes with these names. */
export function waitsForUnheard(names: readonly string[]): Wait {
  const Node = names.join(", ");
  const command = `fleet node rm --force ${names.length === 1 ? shellWord(Node) : "NODE"}`;
  return {
    Kind: "data-unheard",
    Problem: `waits for ${Node}, which may have newer data than the restored cluster knows of`,
    Node,
    Ways: [{ Text: `if a node is lost for good, remove it: ${command}` }],
  };
}
