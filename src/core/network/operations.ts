import { overlap, parseCidr } from "../../base/cidr.ts";
import { macOf } from "../../model/networks/network.ts";
import { bridgeName, type DesiredState } from "./desired.ts";
import type { DesiredNetwork } from "./desired_network.ts";
import { type EngineNetwork, type Link, type ObservedState, routedBridges } from "./observed.ts";

/**
 * One idempotent change to the node. `network` is the id of the network that needs the change; it
 * is absent if the operation removes a leftover.
 */
export type Operation =
  | {
    readonly op: "create-engine-network";
    readonly network: string;
    readonly spec: DesiredNetwork;
    /**
     * If set, the engine lets packets from outside the node into the network, and fleet's own rules
     * filter those packets.
     */
    readonly open?: true;
  }
  /**
   * Recreates the deleted bridge of an engine network, and attaches the network's containers to it.
   */
  | {
    readonly op: "restore-bridge";
    readonly network: string;
    readonly spec: DesiredNetwork;
    readonly engineId: string;
  }
  | {
    readonly op: "remove-engine-network";
    readonly engineId: string;
    readonly name: string;
    /** Id of the cluster network. Set only if the engine network will be created again. */
    readonly network?: string;
  }
  | { readonly op: "add-vxlan"; readonly network: string; readonly spec: DesiredNetwork }
  | { readonly op: "remove-link"; readonly device: string }
  | {
    readonly op: "set-link";
    readonly network: string;
    readonly device: string;
    readonly mac?: string;
    readonly mtu?: number;
    readonly master?: string;
    readonly up?: true;
  }
  | {
    readonly op: "add-address" | "remove-address";
    readonly network: string;
    readonly device: string;
    /** The address with its prefix length, such as `10.0.1.2/24`. */
    readonly address: string;
  }
  | {
    readonly op: "set-neighbour";
    readonly network: string;
    readonly device: string;
    readonly address: string;
    readonly mac: string;
  }
  | {
    readonly op: "remove-neighbour";
    readonly network: string;
    readonly device: string;
    readonly address: string;
  }
  | {
    readonly op: "add-forwarding" | "remove-forwarding";
    readonly network: string;
    readonly device: string;
    readonly mac: string;
    readonly vtep: string;
  };

/** Why a network cannot be set up on this node, by network id. */
export type Problems = ReadonlyMap<string, string>;

/** The operations for one network. A group without a `network` field removes leftovers. */
export interface OperationGroup {
  readonly network?: string;
  readonly operations: readonly Operation[];
}

export interface Plan {
  /** All operations, in the order in which they must run. */
  readonly operations: readonly Operation[];
  /** The same operations in groups; a pass can defer whole groups to a later pass. */
  readonly groups: readonly OperationGroup[];
  readonly problems: Problems;
}

/**
 * Plans the operations that turn the observed state into the desired one. A network that cannot be
 * set up is left alone and reported in `problems`.
 */
export function planOperations(desired: DesiredState, observed: ObservedState): Plan {
  const problems = new Map<string, string>();
  const { first, last } = removals(desired, observed);
  const groups: OperationGroup[] = [{ operations: first }];
  for (const network of desired.networks) {
    const problem = problemOf(network, observed);
    if (problem === undefined) {
      const operations = [...networkOperations(network, observed)];
      groups.push({ network: network.id, operations });
    } else problems.set(network.id, problem);
  }
  for (const operation of last) groups.push({ operations: [operation] });
  const filled = groups.filter(({ operations }) => operations.length > 0);
  return { operations: filled.flatMap(({ operations }) => operations), groups: filled, problems };
}

function problemOf(network: DesiredNetwork, observed: ObservedState): string | undefined {
  if (observed.foreignNames.has(network.name)) {
    return `network ${network.name}: the engine has a local network of that name; remove it (docker network rm ${network.name}) or rename one`;
  }
  const rival = observed.foreignVxlans.find(({ vni, port }) =>
    vni === network.vni && port === network.port
  );
  if (rival) {
    return `network ${network.name}: VNI ${network.vni} is in use by device ${rival.name}, which is not fleet's; remove that device or create the network again`;
  }
  return undefined;
}

/**
 * Plans the removal of devices and engine networks that the node no longer needs. `first` holds the
 * removals that run before the desired networks are set up: devices, and engine networks that
 * conflict with a desired network. `last` removes the remaining engine networks.
 */
function removals(
  desired: DesiredState,
  observed: ObservedState,
): { readonly first: Operation[]; readonly last: Operation[] } {
  const last: Operation[] = [];
  const wanted = new Set(desired.networks.flatMap(({ bridge, vxlan }) => [bridge, vxlan]));
  const bridges = new Set(desired.networks.map(({ bridge }) => bridge));
  const operations: Operation[] = [];
  const engineBridges = new Set(observed.engineNetworks.map(({ bridge }) => bridge));
  for (const { name, vxlan } of sortedLinks(observed)) {
    if (vxlan && !wanted.has(name)) operations.push({ op: "remove-link", device: name });
  }
  const kept = new Set<string>();
  const byId = new Map(desired.networks.map((network) => [network.id, network]));
  for (const engine of observed.engineNetworks) {
    const { engineId, name, id, bridge } = engine;
    // Keep one engine network for each of the cluster's networks. A duplicate can exist if the
    // response to an earlier create request was lost.
    if (byId.get(id)?.bridge === bridge && !kept.has(id)) kept.add(id);
    else {
      const isInTheWay = desired.networks.some((network) => clash(engine, network));
      // A renumbered network has another bridge, and cannot be set up until this one is gone.
      const again = isInTheWay && byId.has(id) && byId.get(id)!.bridge !== bridge;
      (isInTheWay ? operations : last).push({
        op: "remove-engine-network",
        engineId,
        name,
        ...(again ? { network: id } : {}),
      });
    }
  }
  for (const { name, vxlan } of sortedLinks(observed)) {
    if (!vxlan && !bridges.has(name) && !engineBridges.has(name)) {
      operations.push({ op: "remove-link", device: name });
    }
  }
  return { first: operations, last };
}

/** Whether two networks conflict, so that they cannot both exist in the engine. */
function clash(engine: EngineNetwork, network: DesiredNetwork): boolean {
  if (engine.name === network.name || engine.bridge === network.bridge) return true;
  const [a, b] = [parseCidr(engine.subnet), parseCidr(network.subnet)];
  return a !== undefined && b !== undefined && overlap(a, b);
}

function* networkOperations(
  network: DesiredNetwork,
  observed: ObservedState,
): Iterable<Operation> {
  const engine = observed.engineNetworks.find(({ id, bridge }) =>
    id === network.id && bridge === network.bridge
  );
  const bridge = observed.links.get(network.bridge);
  const open = isOpen(network, observed);
  const kept = engine !== undefined && isSame(engine, network) && (!open || engine.open === true);
  const fresh = !kept || !bridge;
  if (!kept) {
    // Remove the old engine network, and its bridge with it. A bridge without an engine network is
    // a leftover and must be removed directly.
    if (engine) {
      const { engineId, name } = engine;
      yield { op: "remove-engine-network", engineId, name, network: network.id };
    } else if (bridge) yield { op: "remove-link", device: network.bridge };
    const spec = { network: network.id, spec: network };
    yield { op: "create-engine-network", ...spec, ...(open ? { open } : {}) };
  } else if (!bridge) {
    const { engineId } = engine;
    yield { op: "restore-bridge", network: network.id, spec: network, engineId };
  }
  yield* bridgeOperations(network, fresh ? undefined : bridge);
  yield* addressOperations(network, fresh ? [] : observed.addresses.get(network.bridge) ?? []);
  const vxlan = observed.links.get(network.vxlan);
  const usable = vxlan !== undefined && isUsable(vxlan, network);
  if (!usable) {
    if (vxlan) yield { op: "remove-link", device: network.vxlan };
    yield { op: "add-vxlan", network: network.id, spec: network };
  } else if (fresh || vxlan.master !== network.bridge || vxlan.mtu !== network.mtu || !vxlan.up) {
    yield {
      op: "set-link",
      network: network.id,
      device: network.vxlan,
      mtu: network.mtu,
      master: network.bridge,
      up: true,
    };
  }
  yield* remoteOperations(network, usable ? observed : undefined);
}

/** Whether the engine must let packets from outside into the network, for published ports. */
function isOpen({ ingress }: DesiredNetwork, { engineFilters }: ObservedState): boolean {
  return ingress && engineFilters === true;
}

function isSame(engine: EngineNetwork, network: DesiredNetwork): boolean {
  return engine.name === network.name && engine.subnet === network.subnet &&
    engine.gateway === network.gateway;
}

function* bridgeOperations(
  network: DesiredNetwork,
  bridge: Link | undefined,
): Iterable<Operation> {
  const mac = macOf(network.gateway);
  if (bridge?.mac === mac && bridge.mtu === network.mtu && bridge.up) return;
  yield {
    op: "set-link",
    network: network.id,
    device: network.bridge,
    mac,
    mtu: network.mtu,
    up: true,
  };
}

function* addressOperations(
  network: DesiredNetwork,
  had: readonly string[],
): Iterable<Operation> {
  const length = network.subnet.split("/")[1];
  const wanted = [`${network.gateway}/${length}`, ...network.vips.map((vip) => `${vip}/32`)];
  const change = (op: "add-address" | "remove-address", address: string): Operation => ({
    op,
    network: network.id,
    device: network.bridge,
    address,
  });
  for (const address of had) if (!wanted.includes(address)) yield change("remove-address", address);
  for (const address of wanted) if (!had.includes(address)) yield change("add-address", address);
}

function isUsable({ vxlan }: Link, network: DesiredNetwork): boolean {
  return vxlan !== undefined && vxlan.vni === network.vni && vxlan.port === network.port &&
    vxlan.local === network.local && !vxlan.learning && vxlan.proxy;
}

function* remoteOperations(
  { id, vxlan: device, remotes }: DesiredNetwork,
  observed: ObservedState | undefined,
): Iterable<Operation> {
  const neighbours = observed?.neighbours.get(device) ?? new Map<string, string>();
  const forwarding = observed?.forwarding.get(device) ?? new Map<string, readonly string[]>();
  const addresses = new Set(remotes.map(({ address }) => address));
  const vteps = new Map(remotes.map(({ mac, vtep }) => [mac, vtep]));
  for (const [mac, had] of [...forwarding].sort()) {
    for (const vtep of had) {
      if (vteps.get(mac) === vtep) continue;
      yield { op: "remove-forwarding", network: id, device, mac, vtep };
    }
  }
  for (const [address] of [...neighbours].sort()) {
    if (!addresses.has(address)) yield { op: "remove-neighbour", network: id, device, address };
  }
  for (const { address, mac, vtep } of remotes) {
    if (!forwarding.get(mac)?.includes(vtep)) {
      yield { op: "add-forwarding", network: id, device, mac, vtep };
    }
    if (neighbours.get(address) !== mac) {
      yield { op: "set-neighbour", network: id, device, address, mac };
    }
  }
}

/**
 * Predicts the node's state after the planned operations have succeeded, so that the next pass need
 * not read the state again. Networks whose operations are in `later` stay as observed.
 */
export function assume(
  desired: DesiredState,
  observed: ObservedState,
  later: readonly OperationGroup[] = [],
): ObservedState {
  const waiting = new Set(later.flatMap(({ network }) => network ?? []));
  const kept = new Set(
    later.flatMap(({ operations }) =>
      operations.flatMap((operation) =>
        operation.op === "remove-engine-network" ? [operation.engineId] : []
      )
    ),
  );
  const done = desired.networks.filter(({ id }) => !waiting.has(id));
  const routed = routedBridges(observed);
  const bridges = new Map(done.map((network) => [network.bridge, network]));
  const untouched = desired.networks.filter(({ id }) => waiting.has(id))
    .flatMap(({ bridge, vxlan }) => [bridge, vxlan]);
  const links = still(observed.links, untouched);
  const addresses = still(observed.addresses, untouched);
  const neighbours = still(observed.neighbours, untouched);
  const forwarding = still(observed.forwarding, untouched);
  for (const network of bridges.values()) {
    const base = { mtu: network.mtu, up: true };
    const length = network.subnet.split("/")[1];
    links.set(network.bridge, {
      ...base,
      name: network.bridge,
      mac: macOf(network.gateway),
      master: undefined,
    });
    links.set(network.vxlan, {
      ...base,
      name: network.vxlan,
      mac: "",
      master: bridgeName(network.vni),
      vxlan: {
        vni: network.vni,
        port: network.port,
        local: network.local,
        learning: false,
        proxy: true,
      },
    });
    addresses.set(network.bridge, [
      `${network.gateway}/${length}`,
      ...network.vips.map((vip) => `${vip}/32`),
    ]);
    neighbours.set(network.vxlan, new Map(network.remotes.map((r) => [r.address, r.mac])));
    forwarding.set(network.vxlan, new Map(network.remotes.map((r) => [r.mac, [r.vtep]])));
  }
  return {
    ...observed,
    engineNetworks: [
      ...observed.engineNetworks.filter(({ id, engineId }) =>
        waiting.has(id) || kept.has(engineId)
      ),
      ...done.map((network) => ({
        // The engine id of a newly created network is not known yet. Use the network's name, which
        // the engine accepts in place of the id.
        engineId: observed.engineNetworks.find(({ id }) => id === network.id)?.engineId ??
          network.name,
        name: network.name,
        id: network.id,
        bridge: network.bridge,
        subnet: network.subnet,
        gateway: network.gateway,
        ...(isOpen(network, observed) ? { open: true } : {}),
        ...(routed.has(network.bridge) ? { routed: true } : {}),
      })),
    ],
    links,
    addresses,
    neighbours,
    forwarding,
  };
}

function still<T>(observed: ReadonlyMap<string, T>, devices: readonly string[]): Map<string, T> {
  return new Map([...observed].filter(([device]) => devices.includes(device)));
}

export function describeOperation(operation: Operation): string {
  switch (operation.op) {
    case "create-engine-network":
      return `create engine network ${operation.spec.name}`;
    case "restore-bridge":
      return `restore device ${operation.spec.bridge}`;
    case "remove-engine-network":
      return `remove engine network ${operation.name}`;
    case "add-vxlan":
      return `add device ${operation.spec.vxlan}`;
    case "remove-link":
      return `remove device ${operation.device}`;
    case "set-link":
      return `set device ${operation.device}`;
    case "add-address":
    case "remove-address":
      return `${operation.op.replace("-", " ")} ${operation.address} on ${operation.device}`;
    case "set-neighbour":
    case "remove-neighbour":
      return `${operation.op.replace("-", " ")} ${operation.address} on ${operation.device}`;
    case "add-forwarding":
    case "remove-forwarding":
      return `${
        operation.op.replace("-", " ")
      } ${operation.mac} to ${operation.vtep} on ${operation.device}`;
  }
}

function sortedLinks(observed: ObservedState): Link[] {
  return [...observed.links.values()].sort((a, b) => a.name < b.name ? -1 : 1);
}
