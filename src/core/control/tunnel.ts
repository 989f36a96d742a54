import { canonicalAddress } from "../../base/addresses.ts";
import { inRange } from "../../base/address_range.ts";
import {
  addressesIn,
  cidrText,
  intToIPv4,
  isMachineIPv4,
  overlap,
  parseCidr,
} from "../../base/cidr.ts";
import { FleetError } from "../../base/errors.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { hasOtherVersion, upgradeRefusal } from "../../model/upgrade/gate.ts";
import { type Cluster, CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import { encryptedPort, subnetOf } from "../../model/networks/network.ts";
import { nodeName } from "../../model/nodes/node.ts";
import {
  MAX_CARD_ADDRESSES,
  MAX_TUNNEL_MTU,
  MAX_TUNNEL_NODES,
  MIN_TUNNEL_MTU,
  TUNNEL_DEFAULTS,
  TUNNEL_DEVICE,
  TUNNEL_PREFIX_LENGTH,
  type TunnelCard,
  type TunnelSettings,
} from "../../model/networks/tunnel.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { findCluster } from "./lookup.ts";
import { hasPort } from "../../model/ports/port_ranges.ts";

type Context = Pick<ControlContext, "tx">;

/** 32 bytes in base64, in the only spelling that `wg` accepts. */
const KEY = /^(?!A{43})[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/;
const TOO_MANY =
  `WireGuard connects at most ${MAX_TUNNEL_NODES} nodes: remove others first (fleet node rm)`;

/**
 * Gives the cluster a tunnel, or changes its MTU or whether it carries the containers' traffic.
 * An MTU of 0 removes the stored one.
 * @throws FleetError invalid, conflict, unavailable
 */
export function enableTunnel({ tx }: Context, wanted: Partial<TunnelSettings>): null {
  const { TunnelOff: _, ...cluster } = findCluster(tx);
  const before = cluster.Tunnel;
  const { Mtu, ...Tunnel } = { ...TUNNEL_DEFAULTS, Carries: false, ...before, ...wanted };
  if (wanted.Mtu) checkMtu(wanted.Mtu);
  if (!before) {
    checkNodes(tx);
    checkSubnet(tx, Tunnel.Subnet);
    checkPort(tx, cluster, Tunnel.Port);
  } else if (before.Subnet !== Tunnel.Subnet || before.Port !== Tunnel.Port) {
    throw new FleetError(
      "conflict",
      `WireGuard uses ${before.Subnet} and UDP port ${before.Port}: to change them, first run fleet network wireguard off`,
    );
  }
  tx.update("cluster", { ...cluster, Tunnel: Mtu ? { ...Tunnel, Mtu } : Tunnel });
  return null;
}

/**
 * Begins the trial of a tunnel that the cluster needs. Nodes that are down join it later.
 * @throws FleetError invalid, conflict
 */
export function beginTunnel({ tx }: Context): void {
  const cluster = findCluster(tx);
  if (cluster.Tunnel || cluster.TunnelOff) return;
  checkDefaultTunnel(tx, cluster);
  tx.update("cluster", { ...cluster, Tunnel: { ...TUNNEL_DEFAULTS, Carries: false } });
}

/** @throws FleetError invalid or conflict if the cluster cannot have a tunnel with the defaults */
export function checkDefaultTunnel(view: View, cluster: Cluster): void {
  if (view.count("node") > MAX_TUNNEL_NODES) throw new FleetError("invalid", TOO_MANY);
  checkSubnet(view, TUNNEL_DEFAULTS.Subnet);
  checkPort(view, cluster, TUNNEL_DEFAULTS.Port);
}

function checkMtu(mtu: number): void {
  if (mtu >= MIN_TUNNEL_MTU && mtu <= MAX_TUNNEL_MTU) return;
  throw new FleetError(
    "invalid",
    `WireGuard cannot have an MTU of ${mtu}: name one from ${MIN_TUNNEL_MTU} to ${MAX_TUNNEL_MTU}, or 0 to let the nodes choose`,
  );
}

export function disableTunnel({ tx }: Context): null {
  const { Tunnel, ...cluster } = findCluster(tx);
  if (Tunnel) tx.update("cluster", { ...cluster, TunnelOff: { Subnet: Tunnel.Subnet } });
  for (const { Tunnel: seat, ...node } of [...tx.all("node")]) if (seat) tx.update("node", node);
  return null;
}

function checkNodes(view: View): void {
  if (view.count("node") > MAX_TUNNEL_NODES) throw new FleetError("invalid", TOO_MANY);
  for (const node of view.all("node")) {
    if (node.Status.State !== "ready") {
      const why =
        "is not ready, so it cannot try WireGuard: start it, or remove it (fleet node rm)";
      throw new FleetError("unavailable", `node ${nodeName(node)} ${why}`);
    }
    if (hasOtherVersion(node)) throw upgradeRefusal(node, "WireGuard");
  }
}

function checkSubnet(view: View, subnet: string): void {
  const range = parseCidr(subnet);
  if (
    range?.length !== TUNNEL_PREFIX_LENGTH || cidrText(range) !== subnet ||
    !isMachineIPv4(intToIPv4(range.first))
  ) {
    throw new FleetError(
      "invalid",
      `"${subnet}" cannot be WireGuard's subnet: name one like ${TUNNEL_DEFAULTS.Subnet}, with that length`,
    );
  }
  const refuse = (owner: string, text: string) => {
    const other = parseCidr(text);
    if (!other || !overlap(range, other)) return;
    throw new FleetError(
      "conflict",
      `WireGuard's subnet ${subnet} overlaps ${text} of ${owner}: choose another with fleet network wireguard on --subnet`,
    );
  };
  for (const network of view.all("network")) {
    refuse(`network ${network.Spec.Name}`, subnetOf(network));
  }
  for (const node of view.all("node")) {
    const { Subnets = [], Interfaces = [] } = node.Description?.Overlay ?? {};
    // The description can still show a tunnel that was just turned off.
    if (Interfaces.includes(TUNNEL_DEVICE)) continue;
    for (const text of Subnets) refuse(`node ${nodeName(node)}`, text);
  }
}

function checkPort(view: View, cluster: Cluster, port: number): void {
  const dataPort = cluster.DataPathPort || CLUSTER_DEFAULTS.dataPathPort;
  const published = [...view.all("service")].flatMap(({ Endpoint }) => Endpoint?.Ports ?? []);
  if (
    port >= 1 && port <= 65_535 && ![dataPort, encryptedPort(dataPort)].includes(port) &&
    !hasPort(published, "udp", port)
  ) return;
  throw new FleetError(
    "invalid",
    `WireGuard cannot have UDP port ${port}: name a free one from 1 to 65535 with fleet network wireguard on --port`,
  );
}

/** @throws FleetError invalid if a joining node could not enter the cluster's tunnel */
export function checkJoiningTunnel(view: View, format: number): void {
  if (!clusterOf(view)?.Tunnel) return;
  if (view.count("node") >= MAX_TUNNEL_NODES) throw new FleetError("invalid", TOO_MANY);
  if (format >= FORMAT) return;
  throw new FleetError(
    "invalid",
    "the cluster uses WireGuard, for which this node's fleet is too old: upgrade it first (fleet upgrade)",
  );
}

/**
 * Stores a node's card, and gives the node an address. Other nodes pass the card to `wg`.
 * @throws FleetError invalid, conflict
 */
export function seatNode({ tx }: Context, nodeId: string, card: TunnelCard, seen: string): void {
  const [subnet, node] = [clusterOf(tx)?.Tunnel?.Subnet, tx.get("node", nodeId)];
  if (!subnet || !node) return;
  if (!KEY.test(card.Key)) throw new FleetError("invalid", "Key: expected a WireGuard key");
  const others = [...tx.all("node")].flatMap(({ ID, Tunnel }) => ID !== nodeId && Tunnel || []);
  if (others.some(({ Key }) => Key === card.Key)) {
    throw new FleetError("conflict", "another node has this WireGuard key: leave and join again");
  }
  const taken = new Set(others.map(({ Addr }) => Addr));
  const Addr = node.Tunnel?.Addr ??
    addressesIn(subnet).slice(1, MAX_TUNNEL_NODES + 1).find((one) => !taken.has(one));
  if (!Addr) throw new FleetError("conflict", TOO_MANY);
  const isOuter = (address: string) =>
    isMachineIPv4(address)
      ? !inRange(address, subnet)
      : canonicalAddress(address) !== undefined && /^(?!f[ef])[\da-f]{4}:[\da-f:]+$/.test(address);
  const SeenAddr = isOuter(seen) ? seen : node.Tunnel?.SeenAddr;
  const Addrs = card.Addrs.filter(isOuter).slice(0, MAX_CARD_ADDRESSES);
  const Tunnel = { ...card, Addrs, Addr, ...(SeenAddr ? { SeenAddr } : {}) };
  if (JSON.stringify(Tunnel) !== JSON.stringify(node.Tunnel)) {
    tx.update("node", { ...node, Tunnel });
  }
}
