/** Finds the containers outside fleet that `fleet network share` has connected to an app's networks. */
import { type OutsideContainers, outsideText } from "../../../model/networks/outside_words.ts";
import { nodeName } from "../../../model/nodes/node.ts";
import { tasksOnNetwork } from "../../../model/relations.ts";
import type { Service } from "../../../model/services/service.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { isSharedNetwork } from "../../../model/networks/shared_networks.ts";
import { STACK_LABEL } from "./task_data.ts";

/** One entry for each network of the services, and each machine with such containers on it. */
export function outsideContainers(view: View, services: readonly Service[]): OutsideContainers[] {
  const uses = services.flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? []);
  const networks = [...new Set(uses.map(({ Target = "" }) => Target))]
    .flatMap((id) => view.get("network", id) ?? [])
    .filter(({ Spec }) => isSharedNetwork(Spec));
  return networks.flatMap(({ ID, Spec }) => {
    const containers = [...tasksOnNetwork(view, ID)].filter(isRunningOutside);
    return [...Map.groupBy(containers, ({ NodeID = "" }) => NodeID)].flatMap(([nodeId, tasks]) => {
      const node = view.get("node", nodeId);
      if (!node) return [];
      const Names = tasks.map(({ Name = "" }) => Name).sort();
      return { Network: Spec.Name ?? "", Machine: nodeName(node), Names };
    });
  });
}

function isRunningOutside({ Spec: { NetworkAttachmentSpec: attachment }, Status }: Task): boolean {
  return attachment?.Connect !== undefined && !attachment.Idle && Status.State === "running";
}

/**
 * The warnings for an app that goes to another machine.
 * @param target the name of that machine; without it, the app may go to any
 */
export function outsideWarnings(view: View, app: string, target?: string): string[] {
  const services = [...view.all("service")].filter(({ Spec }) =>
    Spec.Labels?.[STACK_LABEL] === app
  );
  return outsideContainers(view, services).filter(({ Machine }) => Machine !== target)
    .map((containers) => outsideText(app, containers));
}
