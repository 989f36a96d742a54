/** Finds what keeps a service or container from the address that it asks for. */
import { inRange } from "../../base/address_range.ts";
import { FIXED_OPTIONS, optionsOf } from "../../model/networks/endpoint_options.ts";
import { type Network, subnetOf, withoutLength } from "../../model/networks/network.ts";
import { servicesOnNetwork, tasksOnNetwork } from "../../model/relations.ts";
import type { NetworkAttachmentConfig } from "../../model/services/service_spec.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";

export const fixedAddresses = (use: NetworkAttachmentConfig): string[] =>
  FIXED_OPTIONS.flatMap((name) => optionsOf(use)[name]?.toLowerCase() ?? []);

interface Asker {
  /** The asking service, whose own tasks and virtual address give way. */
  readonly serviceId?: string | undefined;
  /** Selects other tasks that do not count. */
  readonly ignores?: (task: Task) => boolean;
}

/** Names the node, service or task that has an IP or MAC address. */
export function holderOf(
  view: View,
  network: Network,
  address: string,
  { serviceId = "", ignores }: Asker = {},
): string | undefined {
  const has = (cidr: string | undefined): boolean => withoutLength(cidr ?? "") === address;
  for (const [nodeId, gateway] of Object.entries(network.Gateways ?? {})) {
    if (gateway === address || inRange(address, network.EngineRanges?.[nodeId] ?? "")) {
      return `node ${nodeId}`;
    }
  }
  for (const { ID, Spec, Endpoint } of servicesOnNetwork(view, network.ID)) {
    const uses = Spec.TaskTemplate?.Networks?.filter(({ Target }) => Target === network.ID) ?? [];
    const vip = Endpoint?.VirtualIPs?.find(({ NetworkID }) => NetworkID === network.ID)?.Addr;
    if (ID !== serviceId && [vip, ...uses.flatMap(fixedAddresses)].some(has)) {
      return `service ${Spec.Name}`;
    }
  }
  for (const task of tasksOnNetwork(view, network.ID)) {
    if (isTerminal(task.Status.State) || task.ServiceID === serviceId || ignores?.(task)) continue;
    for (const { NetworkID, Addresses = [], Address6, MAC } of task.NetworksAttachments ?? []) {
      if (NetworkID === network.ID && [...Addresses, Address6, MAC].some(has)) {
        return `task ${taskName(task)}`;
      }
    }
  }
  return undefined;
}

/** Says why a task must wait for a fixed address. A stopped task on a dead node holds none. */
export function takenMessage(
  view: View,
  network: Network,
  task: Task,
  use: NetworkAttachmentConfig,
): string | undefined {
  const ignores = ({ NodeID = "", DesiredState }: Task): boolean =>
    compareStates(DesiredState, "shutdown") >= 0 &&
    view.get("node", NodeID)?.Status.State === "down";
  // A rollback can bring back an address of the subnet that the network had before.
  const fixed = optionsOf(use).ipv4_address;
  if (fixed && !inRange(fixed, subnetOf(network))) {
    return `${fixed} is outside ${
      subnetOf(network)
    } of network ${network.Spec.Name}: give the service another ipv4_address`;
  }
  for (const address of fixedAddresses(use)) {
    const holder = holderOf(view, network, address, { serviceId: task.ServiceID, ignores });
    if (holder) return `${holder} still has the address ${address} on network ${network.Spec.Name}`;
  }
  return undefined;
}
