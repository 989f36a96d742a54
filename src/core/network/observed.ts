import type { IpvsService } from "./balancing/ipvs.ts";

/** The state of the node, as its kernel and engine report it. */
export interface ObservedState {
  /** Engine networks with fleet's label. */
  readonly engineNetworks: readonly EngineNetwork[];
  /**
   * True if the engine's firewall uses nftables directly (an option since engine version 29). Such
   * an engine offers no chain for other programs' rules. The engine's networks then accept packets
   * from outside only if they were created with {@link EngineNetwork.open} set.
   */
  readonly engineFilters?: boolean;
  /** True if a flush of the firewall has deleted rules of the engine; see `engine_rules.ts`. */
  readonly engineRulesGone?: boolean;
  /** Names of the engine networks without fleet's label. */
  readonly foreignNames: ReadonlySet<string>;
  /** fleet's bridges and VXLAN devices, by name. */
  readonly links: ReadonlyMap<string, Link>;
  /** VXLAN devices that are not fleet's. */
  readonly foreignVxlans: readonly {
    readonly name: string;
    readonly vni: number;
    readonly port: number;
  }[];
  /** IPv4 addresses of fleet's devices, with prefix length, by device. */
  readonly addresses: ReadonlyMap<string, readonly string[]>;
  /** Permanent neighbour entries. For each VXLAN device, maps an IP address to a MAC address. */
  readonly neighbours: ReadonlyMap<string, ReadonlyMap<string, string>>;
  /**
   * Forwarding entries for other nodes. For each VXLAN device, maps a destination MAC address to
   * the nodes that receive frames for that address. Nodes are given by their data path addresses.
   */
  readonly forwarding: ReadonlyMap<string, ReadonlyMap<string, readonly string[]>>;
  /** What `nft list` printed for fleet's IPv4 table; empty when there was no table. */
  readonly ruleset: string;
  /** Whether fleet's table for IPv6 existed when the kernel was read. */
  readonly hasIpv6Rules?: boolean;
  /**
   * All IPVS services that are identified by a firewall mark, including those of other programs.
   * Absent when load balancing uses nftables instead of IPVS.
   */
  readonly ipvs?: readonly IpvsService[];
}

export interface EngineNetwork {
  readonly engineId: string;
  readonly name: string;
  /** Id of the cluster's network that this engine network belongs to. */
  readonly id: string;
  readonly bridge: string;
  readonly subnet: string;
  readonly gateway: string;
  /** Whether the engine allows outside packets into this network. */
  readonly open?: boolean;
  /**
   * True if the engine does not masquerade packets that leave this network. The engine's
   * `default-network-opts` setting determines this when the network is created. A flush of the
   * firewall has the same effect.
   */
  readonly routed?: boolean;
}

/** Bridges whose packets fleet has to masquerade, because the engine does not. */
export function routedBridges({ engineNetworks }: ObservedState): ReadonlySet<string> {
  return new Set(engineNetworks.filter(({ routed }) => routed).map(({ bridge }) => bridge));
}

export interface Link {
  readonly name: string;
  readonly mac: string;
  readonly mtu: number;
  readonly up: boolean;
  readonly master: string | undefined;
  /** For VXLAN devices only. */
  readonly vxlan?: {
    readonly vni: number;
    readonly port: number;
    readonly local: string;
    readonly learning: boolean;
    readonly proxy: boolean;
  };
}
