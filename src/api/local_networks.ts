/** The state of this node's overlay networks and routing mesh, as shown to users. */
export interface LocalNetworks {
  /** The load balancer for published ports and virtual addresses: `ipvs` or `nftables`. */
  readonly mesh?: string;
  readonly networks: number;
  /** How many changes made by other programs the agent has repaired since it started. */
  readonly drift: number;
  readonly audits: number;
  /** Problems on this node, most of them keyed by network name. */
  readonly problems: Readonly<Record<string, string>>;
}
