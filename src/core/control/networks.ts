import { isIP } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import { timeText } from "../../model/meta.ts";
import { checkName } from "../../model/names.ts";
import {
  isEncrypted,
  isOverlay,
  type Network,
  type NetworkSpec,
  OPTION,
  subnetOf,
} from "../../model/networks/network.ts";
import { isAwaited, nodeName } from "../../model/nodes/node.ts";
import {
  ingressNetwork,
  meshedServices,
  servicesOnNetwork,
  tasksOnNetwork,
} from "../../model/relations.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { type Task, taskName } from "../../model/tasks/task.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { AddressPool } from "../allocator/address_pool.ts";
import { canYield } from "../../model/networks/kept_subnets.ts";
import { chooseSubnet, chooseVni, hiddenBy } from "../allocator/subnets.ts";
import { idlePlaces } from "./container_places.ts";
import type { ControlContext } from "./context.ts";
import { MIN_ROTATION_MS, rotateNetworkKeys } from "../pki/network_keys.ts";
import { removedNetwork } from "../../model/networks/former_addresses.ts";
import { find, findCluster } from "./lookup.ts";
import type { ControlArgs, ControlResult } from "./methods.ts";
import { isNodeNetwork } from "../../model/networks/node_networks.ts";
import { holderOf } from "../allocator/fixed_addresses.ts";
import { keepOrChooseSubnets } from "../allocator/kept_subnets.ts";
import { nodeNetworkSubnets, withNode } from "./node_networks.ts";
import { renumberCommand } from "../../model/networks/renumbering.ts";
import { checkStackNotHeld } from "../../model/stacks/stack_hold.ts";

/** The label that marks the engine's predefined networks. Services may use these networks. */
export const PREDEFINED_LABEL = "com.docker.swarm.predefined";
/**
 * Engine networks that exist on every node and are available to services. Their objects are created
 * with the cluster and are omitted from network lists.
 */
export const PREDEFINED_NETWORKS = ["bridge", "host", "none"] as const;
const INGRESS = "ingress";
/** Every IPv4 host must accept packets of this size (RFC 791). */
const MIN_MTU = 576;
const MAX_MTU = 65_485;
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
 * How many removed networks are remembered, so that new networks do not immediately reuse their
 * VXLAN ids (VNIs) and subnets.
 */
const MAX_REMEMBERED = 32;
/** The maximum number of services and containers listed in a "network is in use" error. */
const MAX_NAMED = 5;
/** The most subnets that a joining node compares with its routes. */
const MAX_TOLD = 500;

export function isPredefined(network: Network): boolean {
  return network.Spec.Labels?.[PREDEFINED_LABEL] === "true";
}

/**
 * Creates a network. Its subnet and VNI are chosen in the same call, so that the user sees
 * any error immediately.
 */
export function createNetwork(
  { tx, newId }: ControlContext,
  args: ControlArgs<"network.create">,
): ControlResult<"network.create"> {
  const { spec } = args;
  checkSpec(tx, spec);
  if (isEncrypted({ Spec: spec })) checkEncryption(tx, spec);
  const id = newId();
  if (isNodeNetwork(spec)) {
    tx.create("network", {
      ID: id,
      Spec: withNode(tx, spec),
      IPAMOptions: { Driver: "default", Config: nodeNetworkSubnets(tx, spec) },
    });
    return { id, warning: "" };
  }
  const { spec: { Labels = {} }, configs: [config, ...ipv6], warning } = keepOrChooseSubnets(
    tx,
    spec,
  );
  const vni = chooseVni(tx, spec);
  const removed = removedNetwork(tx, spec.Name);
  const Former = removed?.Subnet === config.Subnet ? removed?.Former ?? [] : [];
  tx.create("network", {
    ID: id,
    Spec: { ...spec, Labels, Driver: { ...spec.Driver, Name: "overlay" } },
    DriverState: {
      Name: "overlay",
      Options: { ...spec.Driver?.Options, [OPTION.vni]: String(vni) },
    },
    IPAMOptions: { Driver: "default", Config: [config, ...ipv6] },
    VNI: vni,
    ...(Former.length > 0 && { Former }),
  });
  const hidden = canYield(spec) ? warning : hiddenBy(tx, spec.Name ?? "", config.Subnet ?? "");
  return { id, warning: hidden ?? "" };
}

/** Takes subnets that a node no longer has out of its last report. */
export function withoutSubnets(
  tx: ControlContext["tx"],
  nodeId: string,
  subnets: readonly string[],
): void {
  const node = tx.get("node", nodeId);
  const overlay = node?.Description?.Overlay;
  if (!node || !overlay?.Subnets) return;
  const Overlay = { ...overlay, Subnets: overlay.Subnets.filter((one) => !subnets.includes(one)) };
  tx.update("node", { ...node, Description: { ...node.Description, Overlay } });
}

/**
 * Creates the routing mesh's network if it does not exist. The first call comes after the cluster's
 * first node has reported its host networks, so the chosen subnet avoids those networks. If a user
 * removes the mesh's network, it is created again the next time a port is published.
 */
export function ensureIngress(tx: ControlContext["tx"], newId: () => string): void {
  if (ingressNetwork(tx)) return;
  const spec: NetworkSpec = { Name: INGRESS, Labels: {}, Ingress: true, Scope: "swarm" };
  const vni = chooseVni(tx, spec);
  tx.create("network", {
    ID: newId(),
    Spec: { ...spec, Driver: { Name: "overlay" }, IPAMOptions: { Driver: "default" } },
    DriverState: { Name: "overlay", Options: { [OPTION.vni]: String(vni) } },
    IPAMOptions: { Driver: "default", Config: [chooseSubnet(tx, spec)] },
    VNI: vni,
  });
}

function checkSpec(view: View, spec: NetworkSpec): void {
  const name = spec.Name ?? "";
  if ((PREDEFINED_NETWORKS as readonly string[]).includes(name) || name === "default") {
    throw new FleetError("forbidden", `operation is not permitted on predefined ${name} network`);
  }
  checkName("network", name, spec.Labels);
  if (spec.Labels?.[PREDEFINED_LABEL] !== undefined) {
    throw new FleetError(
      "forbidden",
      `label ${PREDEFINED_LABEL} is for internally created predefined networks and cannot be applied by users`,
    );
  }
  if (view.byName("network", name)) {
    throw new FleetError("conflict", `network with name ${name} already exists`);
  }
  const bad = (message: string): never => {
    throw new FleetError("invalid", `network ${name}: ${message}`);
  };
  const driver = spec.Driver?.Name || "overlay";
  if (driver !== "overlay" && !isNodeNetwork(spec)) {
    bad(`driver "${driver}" has no scope swarm here; use overlay, or leave --scope out`);
  }
  const ipam = spec.IPAMOptions?.Driver || "default";
  if (ipam !== "default") bad(`address driver "${ipam}" is not known; use default`);
  if (spec.IPv6Enabled && spec.Ingress) bad("the ingress network is IPv4 only; leave --ipv6 out");
  if (spec.Ingress && spec.Attachable) {
    throw new FleetError("invalid", "ingress network cannot be attachable");
  }
  const ingress = ingressNetwork(view);
  if (spec.Ingress && ingress) {
    throw new FleetError("conflict", `ingress network (${ingress.ID}) is already present`);
  }
  const mtu = spec.Driver?.Options?.[OPTION.mtu];
  if (mtu !== undefined) {
    const value = Number(mtu);
    if (!/^\d+$/.test(mtu) || value < MIN_MTU || value > MAX_MTU) {
      bad(`${OPTION.mtu} "${mtu}": a number from ${MIN_MTU} to ${MAX_MTU}`);
    }
  }
}

/**
 * Refuses an encrypted network if any node that is ready, or expected to come back, lacks
 * encryption support. That node's tasks could not reach tasks on other nodes.
 * @throws FleetError invalid
 */
function checkEncryption(view: View, spec: NetworkSpec): void {
  for (const node of view.all("node")) {
    const problem = node.Description?.Overlay?.EncryptionProblem;
    if (problem === undefined || !(node.Status.State === "ready" || isAwaited(node))) continue;
    throw new FleetError(
      "invalid",
      `network ${spec.Name}: --opt encrypted: node ${nodeName(node)}: ${problem}`,
    );
  }
}

/**
 * Rotates the keys of encrypted networks now, before the next regular rotation.
 * @throws FleetError invalid if the cluster has no keys, conflict if the last rotation is too
 * recent
 */
export function rotateNetworkKeysNow({ tx, nowMs, randomBytes }: ControlContext): null {
  const cluster = findCluster(tx);
  const keys = cluster.NetworkKeys ?? [];
  if (keys.length === 0) {
    throw new FleetError("invalid", "there is no encrypted network, and so no keys to rotate");
  }
  // Use the absolute value: the key's creation time can be in the future if an earlier leader's
  // clock was ahead.
  const ageMs = Math.abs(nowMs - Date.parse(keys.at(-1)!.CreatedAt));
  if (ageMs < MIN_ROTATION_MS) {
    throw new FleetError(
      "conflict",
      `the keys were rotated ${Math.round(ageMs / 1000)} s ago; nodes have ${
        MIN_ROTATION_MS / 1000
      } s to hear of it: try again after that`,
    );
  }
  const NetworkKeys = rotateNetworkKeys(keys, { nowMs, randomBytes });
  tx.update("cluster", { ...cluster, NetworkKeys });
  return null;
}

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

/** The cluster's own networks, without the engine's predefined ones. */
export function clusterNetworks(view: View): Network[] {
  return [...view.all("network")].filter((network) =>
    (isOverlay(network) || isNodeNetwork(network.Spec)) && !isPredefined(network)
  );
}

/**
 * Finds a network by id, name or unique id prefix.
 * @throws FleetError invalid when the prefix is ambiguous
 */
export function findNetwork(view: View, reference: string): Network | undefined {
  const networks = clusterNetworks(view);
  const exact = networks.find(({ ID, Spec }) => ID === reference || Spec.Name === reference);
  if (exact || reference === "") return exact;
  const prefixed = networks.filter(({ ID }) => ID.startsWith(reference));
  if (prefixed.length > 1) {
    throw new FleetError(
      "invalid",
      `network ${reference} is ambiguous (${prefixed.length} matches found based on ID prefix)`,
    );
  }
  return prefixed[0];
}

/** Finds a predefined engine network by name or id. Services may use these networks. */
export function predefinedNetwork(view: View, reference: string): Network | undefined {
  return [...view.all("network")].find((network) =>
    isPredefined(network) && (network.Spec.Name === reference || network.ID === reference)
  );
}

/** The lasting subnets of overlay networks by name, beginning with `ingress`, for a node that joins. */
export function overlaySubnets(view: View): Record<string, string> {
  const networks = [...view.all("network")].filter((one) => isOverlay(one) && !canYield(one.Spec))
    .sort((a, b) => Number(b.Spec.Ingress ?? false) - Number(a.Spec.Ingress ?? false));
  return Object.fromEntries(
    networks.slice(0, MAX_TOLD).map((one) => [one.Spec.Name, subnetOf(one)]),
  );
}
