import { addressesIn } from "../../base/cidr.ts";
import { compareText } from "../../base/compare_text.ts";
import { macOf } from "../../model/networks/network.ts";
import type { NetworkAssignment } from "../../model/calls/session.ts";
import {
  desiredBalancers,
  desiredPublished,
  type PublishedServer,
  type VirtualServer,
} from "./balancing/balancer.ts";
import { ownerOf, ownersWithWayOut } from "./confined.ts";
import type { DesiredNetwork, Remote } from "./desired_network.ts";
import { ESP_OVERHEAD } from "./esp.ts";
import { type Picture, withOneHolder } from "./picture.ts";
import { companionsOn, type Opening, openingsOn } from "./openings.ts";
import { isIPv4 } from "../../base/addresses.ts";
import { isMachineAddress, isSameFamily } from "../../model/nodes/machine_address.ts";
import { type EngineTask, engineTasks, standIns } from "./engine_ports.ts";

/** Bytes that VXLAN over IPv4 adds to each frame: outer Ethernet, IP, UDP and VXLAN headers. */
const VXLAN_OVERHEAD = 50;
/** An IPv6 header is 20 bytes longer. */
const VXLAN6_OVERHEAD = 70;

/** Facts about this node that its overlay networks depend on. */
export interface NodeFacts {
  readonly nodeId: string;
  /** This machine's IP address for overlay network traffic (Docker's "data path address"). */
  readonly dataPathAddr: string;
  /** The MTU of the interface that has `dataPathAddr`, in bytes. */
  readonly dataPathMtu: number;
  /** The TCP port of the managers' API. Containers must not be able to reach this port. */
  readonly apiPort: number;
}

export interface DesiredState {
  /** Sorted by VNI. */
  readonly networks: readonly DesiredNetwork[];
  readonly balancers: readonly VirtualServer[];
  readonly published: readonly PublishedServer[];
  /** The `serverKey` of each port that must pass `FORWARD` also with IPVS; see `firewall/`. */
  readonly forwarded?: ReadonlySet<string>;
  readonly engineTasks?: readonly EngineTask[];
  /** Absent while the node is not on the mesh's network. */
  readonly openings?: readonly Opening[];
  /** Groups of tasks that may talk to each other on the mesh's network, by their common network. */
  readonly companions?: ReadonlyMap<string, readonly string[]>;
  /** Data path addresses of the nodes that share a network with this node, sorted. */
  readonly peers: readonly string[];
  /** See {@link Picture.avoided}. */
  readonly avoided?: ReadonlySet<string>;
  readonly facts: NodeFacts;
}

export const bridgeName = (vni: number): string => `fl-${vni}`;
const vxlanName = (vni: number): string => `flx-${vni}`;

/**
 * Computes the network setup that this node must have. A network is left out if the node has no
 * address on it yet.
 */
export function desiredState(told: Picture, facts: NodeFacts): DesiredState {
  const picture = { ...withOneHolder(told), networks: withUsablePeers(told.networks, facts) };
  const networks: DesiredNetwork[] = [];
  const peers = new Set<string>();
  const remotes = remotesByNetwork(picture, facts);
  const tasks = tasksByNetwork(picture, facts);
  const plain = engineTasks(told, facts.nodeId);
  const held = new Set(standIns(plain));
  const vips = vipsByNetwork(picture);
  const leaving = leavingByNetwork(picture, facts);
  for (const [id, network] of picture.networks) {
    if (network.gateway === undefined) continue;
    for (const { addr } of network.peers) peers.add(addr);
    networks.push({
      id,
      name: network.name,
      vni: network.vni,
      port: network.port,
      bridge: bridgeName(network.vni),
      vxlan: vxlanName(network.vni),
      subnet: network.subnet,
      ...(network.subnet6 ? { subnet6: network.subnet6 } : {}),
      ...(network.engineRange ? { engineRange: network.engineRange } : {}),
      gateway: network.gateway,
      mtu: mtuOf(network, facts),
      internal: network.internal,
      ingress: network.ingress ?? false,
      ...(network.isSealed && { isSealed: true }),
      ...((network.ingress || network.isSealed) &&
        { nodes: nodeAddresses(network.gateway, told.networks.get(id)!) }),
      local: facts.dataPathAddr,
      ...(network.encryption ? { encryption: network.encryption } : {}),
      peers: network.peers.map(({ addr }) => addr).sort(),
      remotes: (remotes.get(id) ?? []).sort(byAddress),
      tasks: (tasks.get(id) ?? []).filter((address) => !held.has(address)).sort(),
      leaving: (leaving.get(id) ?? []).sort(),
      vips: [...vips.get(id) ?? []].sort(),
    });
  }
  networks.sort((a, b) => a.vni - b.vni);
  const mesh = networks.find(({ ingress }) => ingress);
  return {
    networks,
    balancers: desiredBalancers(picture, networks),
    published: desiredPublished(picture, networks, facts),
    ...(plain.length > 0 ? { engineTasks: plain } : {}),
    ...(mesh ? { openings: openingsOn(picture, mesh.id) } : {}),
    ...(mesh ? { companions: companionsOn(picture, mesh.id, facts.nodeId) } : {}),
    peers: [...peers].sort(),
    ...(told.avoided ? { avoided: told.avoided } : {}),
    facts,
  };
}

/** Includes cut peers. The node itself would otherwise refuse a probe, which counts as an answer. */
function nodeAddresses(own: string, { peers }: NetworkAssignment): string[] {
  return [own, ...peers.map(({ gateway }) => gateway)].sort();
}

/**
 * Leaves out the peers that are cut, and those whose reported address is not usable from this node.
 * The address becomes part of the kernel's rules, and one invalid rule makes it reject them all.
 */
function withUsablePeers(networks: Picture["networks"], facts: NodeFacts): Picture["networks"] {
  return new Map([...networks].map(([id, network]) => {
    const peers = network.peers.filter(({ addr, isCut }) =>
      !isCut && isMachineAddress(addr) && isSameFamily(addr, facts.dataPathAddr)
    );
    return [id, peers.length === network.peers.length ? network : { ...network, peers }];
  }));
}

/** Bytes that a container's packet grows by on its way from the address `local`. */
export function overheadOf(
  { encryption }: Pick<NetworkAssignment, "encryption">,
  local: string,
): number {
  return (isIPv4(local) ? VXLAN_OVERHEAD : VXLAN6_OVERHEAD) + (encryption ? ESP_OVERHEAD : 0);
}

function mtuOf(network: NetworkAssignment, facts: NodeFacts): number {
  const most = facts.dataPathMtu - overheadOf(network, facts.dataPathAddr);
  return Math.min(network.mtu ?? most, most);
}

/**
 * Returns the addresses on each network that belong to other nodes: the addresses of their tasks,
 * and the nodes' own addresses. The nodes' own addresses are needed because a task sends its
 * replies to the node that forwarded the connection.
 */
function remotesByNetwork({ networks, endpoints }: Picture, facts: NodeFacts) {
  const found = new Map<string, Remote[]>();
  const vteps = new Map<string, Map<string, string>>();
  for (const [id, { peers }] of networks) {
    vteps.set(id, new Map(peers.map(({ nodeId, addr }) => [nodeId, addr])));
    found.set(
      id,
      peers.flatMap(({ gateway, addr, engineRange = "" }) =>
        [gateway, ...addressesIn(engineRange)].map((address) => ({
          address,
          mac: macOf(address),
          vtep: addr,
        }))
      ),
    );
  }
  for (const { nodeId, addresses } of endpoints.values()) {
    if (nodeId === facts.nodeId) continue;
    for (const { networkId, address, address6 } of addresses) {
      const vtep = vteps.get(networkId)?.get(nodeId);
      if (!vtep) continue;
      const mac = macOf(address);
      found.get(networkId)?.push({ address, mac, vtep });
      if (address6) found.get(networkId)?.push({ address: address6, mac, vtep });
    }
  }
  return found;
}

function tasksByNetwork({ endpoints }: Picture, facts: NodeFacts): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { nodeId, addresses } of endpoints.values()) {
    if (nodeId !== facts.nodeId) continue;
    for (const { networkId, address } of addresses) {
      const own = found.get(networkId);
      if (own) own.push(address);
      else found.set(networkId, [address]);
    }
  }
  return found;
}

function leavingByNetwork(picture: Picture, facts: NodeFacts): Map<string, string[]> {
  const found = new Map<string, string[]>();
  const free = ownersWithWayOut(picture);
  for (const [id, endpoint] of picture.endpoints) {
    if (endpoint.nodeId !== facts.nodeId || !free.has(ownerOf(id, endpoint))) continue;
    for (const { networkId, address } of endpoint.addresses) {
      if (!picture.networks.get(networkId)?.internal) continue;
      found.set(networkId, [...found.get(networkId) ?? [], address]);
    }
  }
  return found;
}

function vipsByNetwork({ services }: Picture): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>();
  for (const { networks } of services.values()) {
    for (const { networkId, vip } of networks) {
      if (vip) found.set(networkId, (found.get(networkId) ?? new Set()).add(vip));
    }
  }
  return found;
}

function byAddress(a: Remote, b: Remote): number {
  return compareText(a.address, b.address);
}
