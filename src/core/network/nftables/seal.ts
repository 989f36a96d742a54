/**
 * The rules of sealed networks, whose containers may only answer. They go by the bridge on which a
 * packet arrives, so they depend neither on the list of tasks nor on an address that a task writes.
 */
import type { MeshKind } from "../balancing/balancer.ts";
import type { DesiredState } from "../desired.ts";
import { HAS_OWN_MARK } from "./balancing.ts";
import { NAME_PORT } from "./name_port.ts";
import { chainsByBridge } from "./network_sets.ts";
import {
  baseChain,
  type Chain,
  lookUp,
  namedMap,
  namedSet,
  quoted,
  type Rule,
  setOf,
} from "./table.ts";

type Networks = DesiredState["networks"];

const ANSWERS = "ct direction reply accept";

const sealedAmong = (networks: Networks): Networks => networks.filter(({ isSealed }) => isSealed);

/** Lets the containers answer clients on other networks, which the rules of isolation would drop. */
export const sealedAnswers = ({ networks }: DesiredState): Rule[] =>
  lookUp("iifname", sealedBridges(networks), ANSWERS);

const sealedBridges = (networks: Networks) =>
  namedSet("sealed-bridges", "ifname", sealedAmong(networks).map(({ bridge }) => quoted(bridge)));

export function sealChains(state: DesiredState, mesh: MeshKind): Chain[] {
  const sealed = sealedAmong(state.networks);
  if (sealed.length === 0) return [];
  const forEach = (
    device: "iifname" | "oifname",
    name: string,
    rulesOf: Parameters<typeof chainsByBridge>[2],
  ): Rule[] => lookUp(`${device} vmap`, chainsByBridge(name, sealed, rulesOf));
  return [
    // The name server would forward the questions of a sender that poses as another app.
    baseChain(
      "seal-senders",
      "filter hook prerouting priority -165",
      forEach("iifname", "senders", ({ subnet }) => [`ip saddr != ${subnet} drop`]),
    ),
    // This chain follows the one that refuses the clients of a virtual address without tasks.
    baseChain(
      "seal-host",
      "filter hook input priority -5",
      forEach("iifname", "to-host", ({ gateway, nodes = [gateway] }) => [
        ANSWERS,
        `ip daddr ${gateway} udp dport ${NAME_PORT} accept`,
        `ip daddr ${gateway} tcp dport ${NAME_PORT} accept`,
        // Nodes watch each other on the networks that they share.
        `ip saddr ${setOf(nodes)} icmp type echo-request accept`,
        // IPVS takes the packets to a virtual address from this hook.
        ...mesh === "ipvs" ? [`${HAS_OWN_MARK} accept`] : [],
        "drop",
      ]),
    ),
    ...mesh === "ipvs" ? [unbalancedChain(sealed)] : [],
    baseChain("seal-forward", "filter hook forward priority -10", [
      ...forEach("iifname", "outward", ({ bridge }) => [
        `oifname != "${bridge}" ${ANSWERS}`,
        `oifname != "${bridge}" drop`,
      ]),
      // Only a published port or a stand-in leads in.
      ...forEach("oifname", "inward", ({ bridge }) => [
        `iifname != "${bridge}" ct status dnat accept`,
        `iifname != "${bridge}" drop`,
      ]),
    ]),
    baseChain(
      "seal-loopback",
      "nat hook postrouting priority 84",
      lookUp("ip saddr 127.0.0.0/8 oifname", sealedBridges(sealed), "masquerade"),
    ),
    ...standInChains(state),
  ];
}

/**
 * Runs after IPVS. A virtual address is one of the host's own. So the host would get the packets that
 * IPVS leaves: those of other protocols, and all while it lacks that service.
 */
function unbalancedChain(sealed: Networks): Chain {
  return baseChain(
    "seal-unbalanced",
    "filter hook input priority 110",
    lookUp(`${HAS_OWN_MARK} iifname`, sealedBridges(sealed), "drop"),
  );
}

/**
 * A sealed container is not on the mesh's network. So its node leads other nodes, and its own proxy
 * and receiver, from the task's address there to the container.
 */
function standInChains({ networks, engineTasks = [] }: DesiredState): Chain[] {
  const mesh = networks.find(({ ingress }) => ingress);
  const entries = engineTasks.flatMap(({ isSealed, standIn, address }) =>
    isSealed && standIn ? [[standIn, address] as const] : []
  );
  if (!mesh?.nodes || entries.length === 0) return [];
  const containers = namedMap("sealed-tasks", "ipv4_addr : ipv4_addr", entries);
  const fromNodes = `iifname "${mesh.bridge}" ip saddr ${setOf(mesh.nodes)}`;
  const translation = "dnat to ip daddr map";
  return [
    baseChain(
      "seal-in",
      "nat hook prerouting priority -104",
      lookUp(`${fromNodes} ${translation}`, containers),
    ),
    baseChain("seal-own", "nat hook output priority -104", lookUp(translation, containers)),
  ];
}
