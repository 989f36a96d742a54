/**
 * The types of the WireGuard tunnel that can carry the traffic between nodes. Each node sends a
 * "card" with its key and addresses, the managers store it as a "seat" with an address in the
 * tunnel, and all nodes get the same "plan". See `src/core/network/tunnel/DESIGN.md`.
 */
import { bool, type Infer, list, obj, opt, str, uint } from "../json.ts";

export const TUNNEL_DEVICE = "fl-wg";
/** The subnet is reserved for benchmarks (RFC 2544), so no LAN or cloud should use it. */
export const TUNNEL_DEFAULTS = { Subnet: "198.19.0.0/23", Port: 4788 } as const;
export const TUNNEL_PREFIX_LENGTH = 23;
export const MAX_TUNNEL_NODES = 254;
/** Containers keep 576 bytes, which every IPv4 host must accept. */
export const MIN_TUNNEL_MTU = 626;
export const MAX_TUNNEL_MTU = 1420;
export const MAX_CARD_ADDRESSES = 6;

export const TunnelSettings = obj({
  Subnet: str,
  /** WireGuard's UDP port on every node. */
  Port: uint,
  /** False while the nodes try the tunnel, and containers still use the plain network. */
  Carries: bool,
  /** A limit on the tunnel's MTU, if some path between nodes carries only smaller packets. */
  Mtu: opt(uint),
});
export type TunnelSettings = Infer<typeof TunnelSettings>;

/** What a node says about itself. */
export const TunnelCard = obj({
  /** The public key, base64. */
  Key: str,
  /** The machine's addresses, the advertised one first. */
  Addrs: list(str),
  /** The MTU of the machine's own network. */
  Mtu: uint,
});
export type TunnelCard = Infer<typeof TunnelCard>;

export const TunnelSeat = obj({
  ...TunnelCard.entries,
  /** The node's permanent address in the tunnel. */
  Addr: str,
  /** The address from which a manager got the card. */
  SeenAddr: opt(str),
});
export type TunnelSeat = Infer<typeof TunnelSeat>;

/** A node in the plan. `key` is its public key, and `addr` is its address in the tunnel. */
export interface TunnelMember {
  readonly nodeId: string;
  readonly key: string;
  readonly addr: string;
  /** Addresses outside the tunnel at which the node may answer, the likeliest first. */
  readonly hosts: readonly string[];
  readonly managerAddr?: string;
}

/** What the managers tell all nodes alike. */
export interface TunnelPlan {
  readonly subnet: string;
  readonly port: number;
  readonly carries: boolean;
  readonly mtu: number;
  /** In the order in which they serve as relays: managers first. */
  readonly members: readonly TunnelMember[];
}

/** How a node reaches one peer. */
export interface TunnelRoute {
  readonly NodeID: string;
  /** The id of the relaying node; absent on a direct path. */
  readonly Via?: string;
  /** The next hop (the peer or the relay), as `address:port`. */
  readonly Endpoint?: string;
  /** Time since the last handshake with the next hop; absent if there was none. */
  readonly HandshakeAgoMs?: number;
  readonly Path: "lan" | "direct" | "relayed" | "none";
}

/** A node's answer about its end of the tunnel. */
export interface TunnelState {
  readonly Port: number;
  readonly Routes: readonly TunnelRoute[];
  readonly Addr: string;
  readonly Mtu: number;
  readonly Driver?: "kernel" | "wireguard-go" | undefined;
  readonly Problem?: string | undefined;
}
