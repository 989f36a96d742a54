/**
 * The lines that tell a person what the move of a stack does to its data, services and networks.
 */
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { lossSentence, mustYield, yieldingNetworks } from "@/src/model/networks/kept_subnets.ts";
import { servicesOf } from "../../inventory/core/stack_data.ts";
import { finishedTasks } from "@/src/model/tasks/task_endings.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import { isStoppedAtEngine } from "@/src/model/containers/engine_stop.ts";
import type { MoveSource } from "../move_job.model.ts";

/** One line for each move, and then one for each service that follows its data. */
export function moveLines(
  view: View,
  moves: readonly MoveSource[],
  followers: readonly string[],
  target: Node,
): string[] {
  const targetName = nodeName(target);
  const dataLines = moves.map(({ Names: names, From: from }) =>
    `${names.map(dataTitle).join(", ")}: from ${nameOfNode(view, from)} to ${targetName}`
  );
  const serviceLines = followers.filter((name) => view.byName("service", name)).sort().map((name) =>
    stoppedLine(view, name, targetName) ??
      `service ${name}: stops for the last changes, and starts on ${targetName}`
  );
  return [...dataLines, ...serviceLines];
}

/** The line for a service that has finished, or was stopped at the engine; undefined for any other. */
export function stoppedLine(view: View, name: string, targetName: string): string | undefined {
  const { ID, Spec } = view.byName("service", name)!;
  const tasks = [...view.tasksOfService(ID)];
  const hasEnded = tasks.every(({ Status }) => isTerminal(Status.State));
  if (hasEnded && finishedTasks(Spec, tasks).length > 0) {
    return `service ${name}: has finished, and its next run is on ${targetName}`;
  }
  if (!tasks.some(isStoppedAtEngine)) return undefined;
  return `service ${name}: moves to ${targetName}, and stays stopped until: fleet start ${name}`;
}

/** One line for each network that must give up its subnet, because the target uses that range. */
export function subnetAdvice(view: View, stack: string, target: Node): string[] {
  const templates = servicesOf(view, stack).flatMap((service) => service.Spec.TaskTemplate ?? []);
  return [...yieldingNetworks(view, templates)]
    .filter((network) => mustYield(view, network, target))
    .map((network) => lossSentence(network.Spec, `node ${nodeName(target)} uses addresses of it`));
}
