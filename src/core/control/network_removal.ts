/** Removes a network that nothing uses, and remembers its VXLAN id and subnet for a while. */
import { FleetError } from "../../base/errors.ts";
import { type Network, subnetOf } from "../../model/networks/network.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { meshedServices, servicesOnNetwork, tasksOnNetwork } from "../../model/relations.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { idlePlaces } from "./container_places.ts";
import type { ControlContext } from "./context.ts";
import { find } from "./lookup.ts";
import type { ControlArgs } from "./methods.ts";
import { renumberCommand } from "../../model/networks/renumbering.ts";
import { checkStackNotHeld } from "../../model/stacks/stack_hold.ts";
import { isPredefined } from "./networks.ts";

/**
 * How many removed networks are remembered, so that new networks do not immediately reuse their
 * VXLAN ids (VNIs) and subnets.
 */
const MAX_REMEMBERED = 32;
/** The maximum number of services and containers listed in a "network is in use" error. */
const MAX_NAMED = 5;

export function removeNetwork(
  { tx }: Pick<ControlContext, "tx">,
  args: ControlArgs<"network.remove">,
): null {
  const network = find(tx, "network", args.id);
  checkStackNotHeld(tx, network.Spec);
  if (isPredefined(network)) {
    throw new FleetError(
      "forbidden",
      `${network.Spec.Name} is a pre-defined network and cannot be removed`,
    );
  }
  const users = networkUsers(tx, network.ID);
  if (network.Spec.Ingress) users.push(...publishers(tx));
  if (users.length > 0) {
    const more = users.length > MAX_NAMED ? ` and ${users.length - MAX_NAMED} more` : "";
    throw new FleetError(
      "invalid",
      `network ${network.Spec.Name} is in use by ${users.slice(0, MAX_NAMED).join(", ")}${more}${
        network.Spec.Ingress ? `; ${renumberCommand(network.Spec.Name)} changes its subnet` : ""
      }`,
    );
  }
  remember(tx, network, network.Spec.Name);
  // As in Docker, stopped containers do not block the network's removal. A later attempt to start
  // such a container is refused.
  for (const taskId of idlePlaces(tx, network)) tx.remove("task", taskId);
  tx.remove("network", network.ID);
  return null;
}

/**
 * Records a removed network's VXLAN id (VNI) and subnet. New networks must not reuse either while a
 * node may still have the removed network's devices.
 * @param Name if given, the next network of this name gets the subnet
 */
export function remember(tx: ControlContext["tx"], network: Network, Name?: string): void {
  const cluster = clusterOf(tx);
  const Subnet = subnetOf(network);
  if (!cluster || network.VNI === undefined || Subnet === "") return;
  const { VNI, Former = [] } = network;
  // One app that goes down again and again must not push the others out.
  const others = (cluster.RemovedNetworks ?? []).filter((other) =>
    Name === undefined || other.Name !== Name || other.Subnet !== Subnet || other.VNI > VNI
  );
  const removed = Name === undefined ? { VNI, Subnet } : { VNI, Subnet, Name, Former };
  const RemovedNetworks = [...others, removed].slice(-MAX_REMEMBERED);
  tx.update("cluster", { ...cluster, RemovedNetworks });
}

function publishers(view: View): string[] {
  return [...meshedServices(view)].map(({ ID, Spec }) => `service ${Spec.Name ?? ID}`).sort();
}

/** Lists what is using a network, sorted: services first, then other tasks and containers. */
export function networkUsers(view: View, networkId: string): string[] {
  const services = new Set<string>();
  for (const service of servicesOnNetwork(view, networkId)) {
    if (service.Spec.TaskTemplate?.Networks?.some((network) => network.Target === networkId)) {
      services.add(`service ${service.Spec.Name ?? service.ID}`);
    }
  }
  const others = new Set<string>();
  for (const task of tasksOnNetwork(view, networkId)) {
    if (isTerminal(task.Status.State) || isGoing(view, task)) continue;
    if (task.Spec.NetworkAttachmentSpec?.Idle) continue;
    const name = `service ${task.ServiceAnnotations?.Name ?? ""}`;
    if (services.has(name)) continue;
    if (task.ServiceID !== undefined) {
      others.add(`task ${taskName(task)}`);
      continue;
    }
    const node = view.get("node", task.NodeID ?? "");
    others.add(`container ${task.Name ?? task.ID} on ${node ? nodeName(node) : task.NodeID}`);
  }
  return [...[...services].sort(), ...[...others].sort()];
}

/**
 * Whether a task is stopping. A stopping task does not block the removal of its network. The
 * removal cuts the task off from other nodes, but the engine's local network remains until the
 * container is gone.
 */
export function isGoing(view: View, { DesiredState, ServiceID }: Task): boolean {
  return compareStates(DesiredState, "complete") > 0 ||
    (ServiceID !== undefined && view.get("service", ServiceID) === undefined);
}
