/** The state of this node's overlay networks and routing mesh, as shown to users. */
export interface LocalNetworks {
  /** The load balancer for published ports and virtual addresses: `ipvs` or `nftables`. */
  readonly mesh?: string;
  readonly networks: number;
  /**
   * Counts the agent's repairs since the agent started. A repair is needed when another program
   * changes the network setup.
   */
  readonly drift: number;
  readonly audits: number;
  /** Problems on this node, most of them keyed by network name. */
  readonly problems: Readonly<Record<string, string>>;
}
