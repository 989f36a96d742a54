import type { DesiredNetwork } from "../desired_network.ts";
import { TABLE } from "./ruleset.ts";

/** A container on this node, and the veth pair that connects it to the bridge. */
export interface Cable {
  readonly mac: string;
  /** The bridge's end of the veth pair. */
  readonly device: string;
}

/**
 * The maximum number of local containers in one network's shortcut rules. Above this limit, all of
 * the network's traffic uses the bridge. The kernel accepts at most 256 devices in one chain.
 */
export const MAX_CABLES = 128;
/**
 * The maximum number of remote addresses in one network's shortcut rules. Above this limit, all of
 * the network's traffic uses the bridge.
 */
export const MAX_REMOTES = 1_024;
/**
 * The shortcut's lease: the shortcut expires if the agent does not renew it for this long. The
 * lease must outlast an agent upgrade, because an expiry can break connections. They fall back to
 * the bridge, where conntrack has missed their recent packets and may treat the next ones as
 * invalid. Some hosts drop invalid packets.
 */
const LEASE = "{ ip timeout 10m }";

/** A script that removes the shortcut rules. It succeeds even if they do not exist. */
export const NO_DIRECT_RULES = `table netdev ${TABLE}\ndelete table netdev ${TABLE}\n`;

/**
 * A script that renews the lease of the shortcut rules and lists them. The rules stop matching when
 * the lease expires. The script fails if the rules do not exist.
 */
export const RENEW_DIRECT_RULES = [
  `flush set netdev ${TABLE} lease`,
  `add element netdev ${TABLE} lease ${LEASE}`,
  `list table netdev ${TABLE}`,
].join("\n") + "\n";

/**
 * A script for `nft -f` that lets traffic within a network bypass the bridge on its way to or from
 * another node. Frames move directly between a container's veth device and the VXLAN device. The
 * bridge is slower, because the engine makes bridged packets traverse all the host's firewall
 * rules, even though those rules have no effect on traffic within a network.
 *
 * All other frames still use the bridge:
 * - frames for virtual addresses or the outside
 * - frames from clients of a published port that preserves the client's address
 * - frames between tasks on the mesh's network, which the bridge checks (`separation.ts`)
 * - everything that is not IPv4
 *
 * Both directions of a connection must take the same path, so the rules also check the sender. A
 * host that tracks connections on bridges would treat packets as invalid if it saw only one
 * direction.
 *
 * The shortcut only works while it is renewed ({@link RENEW_DIRECT_RULES}). Without this expiry,
 * stale rules could send packets to a removed device when the agent is gone, or is too old to
 * support the shortcut.
 *
 * @param cables the containers' veth pairs, by bridge; include only pairs that rarely change
 */
export function nftDirectScript(
  networks: readonly DesiredNetwork[],
  cables: ReadonlyMap<string, readonly Cable[]>,
): string {
  const chains = networks.flatMap((network) => {
    const own = cables.get(network.bridge) ?? [];
    const { length } = network.remotes;
    const fits = own.length <= MAX_CABLES && length <= MAX_REMOTES;
    return fits && own.length > 0 && length > 0 ? chainsOf(network, own) : [];
  });
  if (chains.length === 0) return NO_DIRECT_RULES;
  const lease = ["  set lease {", "    type ether_type", "    flags timeout"];
  return [
    `${NO_DIRECT_RULES}table netdev ${TABLE} {`,
    ...lease,
    `    elements = ${LEASE}`,
    "  }",
    ...chains,
    "}",
  ].join("\n") + "\n";
}

function chainsOf(
  { vni, vxlan, subnet, remotes, nodes }: DesiredNetwork,
  cables: readonly Cable[],
) {
  const devices = cables.map(({ device }) => `"${device}"`).join(", ");
  const far = [...new Set(remotes.map(({ mac }) => mac))].join(", ");
  const near = cables.map(({ mac, device }) => `${mac} : "${device}"`).join(", ");
  const hook = (where: string) =>
    `    type filter hook ingress ${where} priority 0; policy accept;`;
  const inside = `meta protocol @lease ip saddr ${subnet} ip daddr ${subnet}`;
  const node = (side: string) => nodes ? ` ip ${side} { ${nodes.join(", ")} }` : "";
  return [
    `  set far-${vni} {`,
    "    type ether_addr",
    `    elements = { ${far} }`,
    "  }",
    `  chain out-${vni} {`,
    hook(`devices = { ${devices} }`),
    `    ${inside}${node("daddr")} ether daddr @far-${vni} counter fwd to "${vxlan}"`,
    "  }",
    `  chain in-${vni} {`,
    hook(`device "${vxlan}"`),
    `    ${inside}${
      node("saddr")
    } ether saddr @far-${vni} counter fwd to ether daddr map { ${near} }`,
    "  }",
  ];
}
