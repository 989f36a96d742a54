import {
  type Cidr,
  cidrText,
  contains,
  intToIPv4,
  ipv4ToInt,
  overlap,
  parseCidr,
} from "../../base/cidr.ts";
import { bad, FleetError } from "../../base/errors.ts";
import { CLUSTER_DEFAULTS, NEW_CLUSTER_ADDRESSES } from "../../model/cluster/cluster.ts";
import {
  type IPAMConfig,
  type Network,
  type NetworkSpec,
  OPTION,
  subnetOf,
} from "../../model/networks/network.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { reportedAddresses } from "../../model/relations.ts";
import { AddressPool } from "./address_pool.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { removedNetwork } from "../../model/networks/former_addresses.ts";
import { isLan } from "../../model/networks/node_networks.ts";
import { isCatchAll } from "../../model/networks/hidden_routes.ts";
import { renumberCommand } from "../../model/networks/renumbering.ts";

/** Lower VNIs stay free for other software; Swarm starts at the same number. */
const FIRST_VNI = 4096;
/**
 * The highest VNI that a network can have. Nodes use `LAST_VNI + 1` for a temporary device that
 * tests whether the kernel supports VXLAN.
 */
const LAST_VNI = 2 ** 24 - 2;
/** Longest prefix with enough room for a gateway, a node, a service and a task. */
const LONGEST_PREFIX = 29;
const SHORTEST_PREFIX = 8;
/** Fewest addresses that a network must be able to assign: one to a node and one to a task. */
const LEAST_ADDRESSES = 2;
/** 8,189 addresses: 2,000 services, each with its virtual address, a task and that task's successor. */
const INGRESS_PREFIX = 19;

/**
 * Private address ranges for new networks when the default pool has no free subnet, for example
 * because the nodes' routes cover all of it.
 */
const OTHER_POOLS = ["172.16.0.0/12", "192.168.0.0/16"];

/** Address ranges with a special meaning (RFC 6890), in which no container could be reached. */
const SPECIAL = [
  ["0.0.0.0/8", "this network"],
  ["127.0.0.0/8", "each machine's own"],
  ["169.254.0.0/16", "link-local"],
  ["224.0.0.0/4", "multicast"],
  ["240.0.0.0/4", "reserved"],
] as const;

/** Describes the special-purpose range that overlaps `range`; undefined if there is none. */
export function specialPart(range: Cidr): string | undefined {
  const found = SPECIAL.find(([text]) => overlap(parseCidr(text)!, range));
  return found && `${found[0]} (${found[1]})`;
}

/** A range that a new network cannot use. */
interface Taken {
  readonly range: Cidr;
  /** The range's owner, for messages. */
  readonly by: string;
  readonly networkId?: string;
  /** Set if the owner is a node. */
  readonly onNode?: { readonly nodeId: string; readonly subnet: string };
}

/** A new network overlaps a subnet that a node has reported. The report can be 20 seconds old. */
export class SubnetOnNode extends FleetError {
  readonly nodeId: string;
  /** The node's subnet, as the node has reported it. */
  readonly subnet: string;

  constructor(message: string, { nodeId, subnet }: NonNullable<Taken["onNode"]>) {
    super("invalid", message);
    this.nodeId = nodeId;
    this.subnet = subnet;
  }
}

export interface SubnetChange {
  /** The network that gets another subnet. A given one may overlap its present one. */
  readonly networkId?: string;
  /** The prefix length of a subnet from the pools. */
  readonly length: number;
  /** Set if the caller has compared the given subnet with those of the nodes. */
  readonly ignoresNodes?: boolean;
}

/**
 * Returns the subnet, IP range, gateway and reserved addresses of a new network. If the user gave
 * no subnet, the network gets the first free subnet in the cluster's address pools.
 * @throws FleetError invalid if the settings are wrong or the subnet is taken. For a taken subnet,
 * the message names the subnet's owner.
 */
export function chooseSubnet(view: View, spec: NetworkSpec, change?: SubnetChange): IPAMConfig {
  const given = (spec.IPAMOptions?.Config ?? []).filter((config) => Object.keys(config).length > 0);
  if (given.length > 1) {
    bad(`network ${spec.Name}: an overlay network has one IPv4 subnet, not ${given.length}`);
  }
  const config = given[0];
  if (!config?.Subnet) {
    for (const field of ["IPRange", "Gateway"] as const) {
      if (config?.[field]) bad(`network ${spec.Name}: ${field} ${config[field]} needs a subnet`);
    }
    const length = change?.length ?? usualLength(view, spec);
    const former = change?.networkId === undefined ? formerSubnet(view, spec, length) : undefined;
    return withGateway({ ...config, Subnet: cidrText(former ?? fromPools(view, spec, length)) });
  }
  const range = checkSubnet(spec, config.Subnet);
  const taken = takenBy(view, !isLan(spec) && !change?.ignoresNodes).find((other) =>
    overlap(range, other.range) && (!other.networkId || other.networkId !== change?.networkId)
  );
  if (taken) {
    const message = `network ${spec.Name}: subnet ${config.Subnet} overlaps with ${
      cidrText(taken.range)
    } of ${taken.by}; choose another one`;
    throw taken.onNode
      ? new SubnetOnNode(message, taken.onNode)
      : new FleetError("invalid", message);
  }
  checkInside(spec, config, range);
  return withGateway({ ...config, Subnet: cidrText(range) });
}

/**
 * Chooses the VNI of a new network.
 * @throws FleetError invalid for a VNI that is malformed or in use by another network
 */
export function chooseVni(view: View, spec: NetworkSpec): number {
  const networks = [...view.all("network")];
  const given = spec.Driver?.Options?.[OPTION.vni];
  if (given !== undefined) {
    const vni = Number(given);
    if (!/^\d+$/.test(given) || vni < 1 || vni > LAST_VNI) {
      bad(`network ${spec.Name}: ${OPTION.vni} "${given}": one number from 1 to ${LAST_VNI}`);
    }
    const owner = networks.find(({ VNI, Next }) => VNI === vni || Next?.VNI === vni);
    if (owner) {
      bad(`network ${spec.Name}: VNI ${vni} is in use by network ${owner.Spec.Name ?? owner.ID}`);
    }
    return vni;
  }
  // Do not reuse the VNIs of removed networks yet: an offline node may still have their devices.
  const holders = [
    ...networks.map((one) => one.Next ?? one),
    ...clusterOf(view)?.RemovedNetworks ?? [],
  ];
  const highest = holders.reduce((most, { VNI = 0 }) => Math.max(most, VNI), FIRST_VNI - 1);
  if (highest < LAST_VNI) return highest + 1;
  const used = new Set(holders.map(({ VNI }) => VNI));
  for (let vni = FIRST_VNI; vni <= LAST_VNI; vni++) if (!used.has(vni)) return vni;
  return bad(`network ${spec.Name}: all ${LAST_VNI} VXLAN identifiers are in use`);
}

function checkSubnet(spec: NetworkSpec, text: string): Cidr {
  const range = parseCidr(text);
  if (!range) {
    bad(
      text.includes(":")
        ? `network ${spec.Name}: without --ipv6, networks are IPv4 only, ${text} is not`
        : `network ${spec.Name}: invalid subnet "${text}": write it like 10.9.0.0/24`,
    );
  }
  if (cidrText(range) !== text) {
    bad(`network ${spec.Name}: invalid subnet ${text}: it should be ${cidrText(range)}`);
  }
  if (range.length > LONGEST_PREFIX || range.length < SHORTEST_PREFIX) {
    bad(
      `network ${spec.Name}: subnet ${text}: the length must be from ${SHORTEST_PREFIX} to ${LONGEST_PREFIX}`,
    );
  }
  const special = specialPart(range);
  if (special !== undefined) {
    bad(
      `network ${spec.Name}: subnet ${text} has addresses of ${special}, which no container can have; choose one of 10.0.0.0/8, 172.16.0.0/12 or 192.168.0.0/16`,
    );
  }
  return range;
}

function checkInside(spec: NetworkSpec, config: IPAMConfig, subnet: Cidr): void {
  if (config.IPRange !== undefined) {
    const range = parseCidr(config.IPRange);
    if (!range || !contains(subnet, range)) {
      bad(`network ${spec.Name}: IP range ${config.IPRange} is not inside ${config.Subnet}`);
    }
  }
  const single = [["gateway", config.Gateway] as const].concat(
    Object.values(config.AuxiliaryAddresses ?? {}).map((address) =>
      ["reserved address", address] as never
    ),
  );
  for (const [what, address] of single) {
    if (address === undefined) continue;
    const value = ipv4ToInt(address);
    if (value === undefined || value <= subnet.first || value >= subnet.last) {
      bad(`network ${spec.Name}: ${what} ${address} is not a host address of ${config.Subnet}`);
    }
  }
  if (!isLan(spec) && new AddressPool(withGateway(config)).capacity < LEAST_ADDRESSES) {
    const what = config.IPRange === undefined ? "subnet" : `IP range ${config.IPRange} of`;
    bad(
      `network ${spec.Name}: ${what} ${config.Subnet} has no room: a node and a container on it need an address each; choose a larger one`,
    );
  }
}

function withGateway(config: IPAMConfig): IPAMConfig {
  if (config.Gateway) return config;
  const range = parseCidr(config.Subnet ?? "")!;
  const reserved = new Set(Object.values(config.AuxiliaryAddresses ?? {}).map(ipv4ToInt));
  let gateway = range.first + 1;
  while (reserved.has(gateway)) gateway++;
  return { ...config, Gateway: intToIPv4(gateway) };
}

/** The parsed subnet of each stored network, because each new network is compared with them all. */
const subnets = new WeakMap<Network, readonly Taken[]>();

/** Ranges that no new network may use: subnets of other networks, and subnets that nodes are on. */
export function takenBy(view: View, byNodes = true): Taken[] {
  const taken: Taken[] = [];
  for (const network of view.all("network")) {
    if (!subnets.has(network)) {
      const owner = { by: `network ${network.Spec.Name ?? network.ID}`, networkId: network.ID };
      const ranges = [subnetOf(network), network.Next?.Config[0]?.Subnet ?? ""]
        .flatMap((text) => parseCidr(text) ?? []);
      subnets.set(network, ranges.map((range) => ({ range, ...owner })));
    }
    taken.push(...subnets.get(network)!);
  }
  for (const { text, node } of byNodes ? reportedAddresses(view, "Subnets") : []) {
    const range = parseCidr(text);
    const onNode = { nodeId: node.ID, subnet: text };
    if (range) taken.push({ range, by: `node ${nodeName(node)} itself`, onNode });
  }
  return taken;
}

/**
 * Returns the addresses of the nodes' name servers, each as a /32 range. If a container network
 * included such an address, the node could no longer reach that name server.
 */
function resolvers(view: View): Taken[] {
  return reportedAddresses(view, "Resolvers").flatMap(({ text, node }) => {
    const range = parseCidr(`${text}/32`);
    return range ? [{ range, by: nodeName(node) }] : [];
  });
}

/**
 * Returns the address ranges that nodes reach through a router. A subnet that overlaps such a range
 * makes the overlapping addresses unreachable. Automatically chosen subnets avoid these ranges if
 * possible. A user may choose an overlapping subnet, but gets a warning. The default route is left
 * out, because every subnet overlaps it.
 */
function routes(view: View): Taken[] {
  return reportedAddresses(view, "Routes").flatMap(({ text, node }) => {
    const range = parseCidr(text);
    return range ? [{ range, by: nodeName(node) }] : [];
  });
}

/**
 * Returns a warning if a network with this subnet would make a name server or a routed address
 * range unreachable. Returns undefined otherwise.
 */
export function hiddenBy(view: View, name: string, subnet: string): string | undefined {
  const range = parseCidr(subnet);
  const server = range && resolvers(view).find((one) => overlap(range, one.range));
  if (server) {
    return `subnet ${subnet} has the address of ${
      cidrText(server.range).slice(0, -3)
    }, a name server of node ${server.by}: nodes and containers on the network will not reach it; choose another subnet`;
  }
  const overlapping = routes(view).filter((route) => range && overlap(range, route.range));
  const exact = overlapping.find((route) => !isCatchAll(cidrText(route.range)));
  const hidden = exact ?? overlapping[0];
  return hidden &&
    `subnet ${subnet} overlaps with ${
      cidrText(hidden.range)
    }, which node ${hidden.by} reaches through a router: ${
      exact
        ? `that node will run no task on the network until you run ${renumberCommand(name)}`
        : "nodes and containers on the network will not reach those addresses"
    }`;
}

function poolsOf(view: View): readonly string[] {
  const given = clusterOf(view)?.DefaultAddrPool;
  return given?.length ? given : CLUSTER_DEFAULTS.addrPool;
}

/** The prefix length of a new network. `ingress` takes at most a quarter of a small pool. */
export function usualLength(view: View, { Ingress }: NetworkSpec): number {
  const length = clusterOf(view)?.SubnetSize || CLUSTER_DEFAULTS.subnetSize;
  if (!Ingress) return length;
  const largest = Math.min(...poolsOf(view).map((text) => parseCidr(text)?.length ?? 32));
  return Math.min(length, Math.max(INGRESS_PREFIX, largest + 2));
}

/**
 * The subnet of the last network with this name, if it is free, large enough and from the pools.
 * @param length the longest prefix that the network can use
 */
function formerSubnet(view: View, spec: NetworkSpec, length: number): Cidr | undefined {
  const former = parseCidr(removedNetwork(view, spec.Name)?.Subnet ?? "");
  if (!former || former.length > length) return undefined;
  const pools = hasDefaultPools(view) ? [...poolsOf(view), ...OTHER_POOLS] : poolsOf(view);
  const routed = routes(view).filter(({ range }) => !isCatchAll(cidrText(range)));
  const isFree = ![...takenBy(view), ...resolvers(view), ...routed]
    .some(({ range }) => overlap(former, range));
  const isFromPools = pools.flatMap((text) => parseCidr(text) ?? [])
    .some((pool) => contains(pool, former));
  return isFree && isFromPools ? former : undefined;
}

const hasDefaultPools = (view: View): boolean =>
  [CLUSTER_DEFAULTS, NEW_CLUSTER_ADDRESSES]
    .some(({ addrPool }) => addrPool.join() === poolsOf(view).join());

function fromPools(view: View, spec: NetworkSpec, length: number): Cidr {
  const cluster = clusterOf(view);
  const pools = poolsOf(view);
  const isDefault = hasDefaultPools(view);
  const taken = [...takenBy(view), ...resolvers(view)].map(({ range }) => range);
  const lingering = (cluster?.RemovedNetworks ?? []).flatMap(({ Subnet }) =>
    parseCidr(Subnet) ?? []
  );
  const routed = routes(view).map(({ range }) => range);
  const exact = routed.filter((range) => !isCatchAll(cidrText(range)));
  // The nodes' routes may cover all of the default pool, 10.0.0.0/8, as in some company networks.
  // In that case, use another private range.
  return firstFree(pools, length, [...taken, ...lingering, ...routed]) ??
    (isDefault ? firstFree(OTHER_POOLS, length, [...taken, ...lingering, ...routed]) : undefined) ??
    firstFree(pools, length, [...taken, ...lingering, ...exact]) ??
    firstFree(pools, length, [...taken, ...exact]) ??
    firstFree(pools, length, [...taken, ...lingering]) ?? firstFree(pools, length, taken) ??
    bad(
      `network ${spec.Name}: no subnet of length ${length} is left in the cluster's address pools (${
        pools.join(", ")
      }); remove a network or give --subnet`,
    );
}

function firstFree(
  pools: readonly string[],
  length: number,
  taken: readonly Cidr[],
): Cidr | undefined {
  const sorted = taken.toSorted((a, b) => a.first - b.first);
  for (const text of pools) {
    const pool = parseCidr(text);
    if (!pool || pool.length > length) continue;
    const size = 2 ** (32 - length);
    let { first } = pool;
    for (const range of sorted) {
      if (range.first >= first + size) break;
      // Continue after the taken range, at the next possible start of a subnet.
      first = Math.max(first, Math.ceil((range.last + 1) / size) * size);
    }
    if (first + size - 1 <= pool.last) return { first, last: first + size - 1, length };
  }
  return undefined;
}
