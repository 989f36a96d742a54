/** Attaches standalone containers, such as those of `docker run`, to the cluster's networks. */
import { isIP } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import { timeText } from "../../model/meta.ts";
import { isOverlay, type Network } from "../../model/networks/network.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import { AddressPool } from "../allocator/address_pool.ts";
import type { ControlContext } from "./context.ts";
import { find } from "./lookup.ts";
import type { ControlArgs, ControlResult } from "./methods.ts";
import { holderOf } from "../allocator/fixed_addresses.ts";

/** The maximum number of names for one container on one network. */
const MAX_ALIASES = 64;
/**
 * The maximum number of custom name servers for a container. The limit is generous: resolvers only
 * use the first three.
 */
const MAX_NAMESERVERS = 16;
/** The most standalone containers that one node may attach to cluster networks. */
const MAX_ATTACHMENTS = 4_096;

/**
 * Attaches a standalone container to an attachable network. The attachment is stored as a task on
 * the container's node. That task ends when the container is gone.
 */
export function attachContainer(
  { tx, newId, nowMs }: ControlContext,
  args: ControlArgs<"network.attach">,
): ControlResult<"network.attach"> {
  const network = find(tx, "network", args.networkId);
  if (!isOverlay(network) || !network.Spec.Attachable) {
    throw new FleetError(
      "forbidden",
      `Could not attach to network ${network.Spec.Name}: rpc error: code = PermissionDenied desc = network ${network.Spec.Name} not manually attachable`,
    );
  }
  if (!tx.get("node", args.nodeId)) {
    throw new FleetError("not-found", `node ${args.nodeId} not found`);
  }
  if (network.Next) {
    throw new FleetError(
      "conflict",
      `network ${network.Spec.Name} is getting another subnet: try again when its tasks have stopped`,
    );
  }
  checkAttachment(tx, args);
  const address = args.address === undefined ? undefined : requested(tx, network, args.address);
  const taskId = newId();
  tx.create("task", {
    ID: taskId,
    ...(args.name ? { Name: args.name } : {}),
    Spec: {
      NetworkAttachmentSpec: {
        ...(args.containerId === undefined ? {} : { ContainerID: args.containerId }),
        ...(args.nameservers?.length ? { Nameservers: args.nameservers } : {}),
        ...(address === undefined ? {} : { Fixed: true }),
      },
      Runtime: "attachment",
    },
    NodeID: args.nodeId,
    Status: { State: "new", Timestamp: timeText(nowMs), Message: "created" },
    DesiredState: "running",
    NetworksAttachments: [{
      NetworkID: network.ID,
      Name: network.Spec.Name ?? "",
      ...(args.aliases.length > 0 ? { Aliases: args.aliases } : {}),
      ...(address === undefined ? {} : { Addresses: [address] }),
    }],
  });
  return { taskId };
}

/**
 * Validates a node's request to attach a container. The names in the request must be checked
 * because they are passed on to other nodes.
 * @throws FleetError invalid for bad names or name servers, unavailable if the node has too many
 * attached containers
 */
function checkAttachment(view: View, args: ControlArgs<"network.attach">): void {
  const words = [...args.aliases, args.name ?? "", args.containerId ?? ""];
  if (words.length > MAX_ALIASES || words.some((word) => !/^[\x21-\x7e]{0,255}$/.test(word))) {
    throw new FleetError(
      "invalid",
      `a container has at most ${MAX_ALIASES} names of at most 255 plain characters on a network`,
    );
  }
  const { nameservers = [] } = args;
  if (nameservers.length > MAX_NAMESERVERS || nameservers.some((server) => !isIP(server))) {
    throw new FleetError(
      "invalid",
      `a container has at most ${MAX_NAMESERVERS} name servers, each an IP address`,
    );
  }
  let attachments = 0;
  for (const task of view.tasksOfNode(args.nodeId)) {
    if (task.Spec.NetworkAttachmentSpec && !isTerminal(task.Status.State)) attachments++;
  }
  if (attachments < MAX_ATTACHMENTS) return;
  throw new FleetError(
    "unavailable",
    `node ${args.nodeId} has ${MAX_ATTACHMENTS} containers on networks of the cluster, which is the limit`,
  );
}

/**
 * Checks an address that the user asked for and adds the prefix length.
 * @throws FleetError invalid if the address is outside the subnet, forbidden if it is in use
 */
function requested(view: View, network: Network, address: string): string {
  const config = network.IPAMOptions?.Config?.[0];
  const pool = new AddressPool(config ?? {});
  if (!pool.isFree(address)) {
    throw new FleetError(
      "invalid",
      `${address} is not a host address of network ${network.Spec.Name} (${config?.Subnet})`,
    );
  }
  const holder = holderOf(view, network, address);
  if (holder) {
    throw new FleetError("forbidden", `Address already in use: ${address} is ${holder}'s`);
  }
  return `${address}/${pool.length}`;
}

/**
 * Ends a container's attachment. Only the container's own node may do this; an attachment that is
 * already gone is ignored.
 */
export function detachContainer({ tx }: ControlContext, args: ControlArgs<"network.detach">): null {
  const task = tx.get("task", args.taskId);
  if (!task?.Spec.NetworkAttachmentSpec) return null;
  if (task.NodeID !== args.nodeId) {
    throw new FleetError("forbidden", `attachment ${task.ID} is another node's`);
  }
  tx.remove("task", task.ID);
  return null;
}
