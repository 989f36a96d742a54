/**
 * Gives each container outside fleet a task on a shared network, as after `docker network connect`.
 * The task has the container's settings, so its node can connect it again after a power cut.
 */
import { FleetError } from "@/src/base/errors.ts";
import { AddressPool } from "@/src/core/allocator/address_pool.ts";
import { holderOf } from "@/src/core/allocator/fixed_addresses.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { attachContainer } from "@/src/core/control/network_attachments.ts";
import { type Network, subnetOf } from "@/src/model/networks/network.ts";
import { tasksOnNetwork } from "@/src/model/relations.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import type { FoundNetwork, OwnContainer } from "../local_network.model.ts";
import { nameOfNode } from "./share_checks.ts";

/** @throws FleetError conflict if a container would lose an address that its owner has chosen */
export function checkFixedAddresses(view: View, network: Network, local: FoundNetwork): void {
  const lost = newContainers(view, network, local)
    .find((container) => container.IsFixed && !mayKeepAddress(view, network, container));
  if (!lost) return;
  const title = `container ${lost.Name} of ${nameOfNode(view, local.NodeID)}`;
  const subnet = subnetOf(network);
  throw new FleetError(
    "conflict",
    `${title} has the fixed address ${lost.Address}, which is not free in ${subnet}: disconnect it from ${network.Spec.Name}, and connect it again afterwards`,
  );
}

/** Each container keeps its address if that is free. Containers that have a task are skipped. */
export function adoptContainers(
  context: ControlContext,
  network: Network,
  local: FoundNetwork,
): void {
  const { tx } = context;
  // A stopped container's fixed address counts more than the same address of a running one.
  const containers = newContainers(tx, network, local)
    .sort((a, b) => Number(b.IsFixed) - Number(a.IsFixed));
  for (const container of containers) {
    const { ID, Name, Address, IsFixed, Aliases, Links, DriverOpts, GwPriority } = container;
    const keepsAddress = mayKeepAddress(tx, network, container);
    const { taskId } = attachContainer(context, {
      networkId: network.ID,
      nodeId: local.NodeID,
      containerId: ID,
      name: Name,
      aliases: Aliases,
      ...(keepsAddress && { address: Address! }),
    });
    const task = tx.get("task", taskId)!;
    const { FixedAddress6: Address6 } = container;
    const NetworkAttachmentSpec = {
      ContainerID: ID,
      ...(IsFixed && keepsAddress && { Fixed: true }),
      Connect: { Links, DriverOpts, GwPriority, ...(Address6 && { Address6 }) },
    };
    tx.update("task", { ...task, Spec: { ...task.Spec, NetworkAttachmentSpec } });
  }
}

function newContainers(view: View, { ID }: Network, local: FoundNetwork): OwnContainer[] {
  const known = [...tasksOnNetwork(view, ID)].filter(({ Status }) => !isTerminal(Status.State))
    .map(({ Spec }) => Spec.NetworkAttachmentSpec?.ContainerID);
  return local.Containers.filter((container) => !known.includes(container.ID));
}

function mayKeepAddress(view: View, network: Network, { Address }: OwnContainer): boolean {
  if (Address === undefined) return false;
  const isHostAddress = new AddressPool(network.IPAMOptions?.Config?.[0] ?? {}).isFree(Address);
  return isHostAddress && holderOf(view, network, Address) === undefined;
}
