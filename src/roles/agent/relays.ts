import {
  isRelayed,
  relayedKey,
  type RelayedPort,
  relayedPorts,
  singlePorts,
} from "../../core/network/relay/relayed_ports.ts";
import { NAME_SOCKET_PORT } from "../../model/networks/network.ts";
import { type NetworkProblem, portProblem } from "../../model/networks/network_problem.ts";
import type { TakenLook } from "./taken_ports.ts";
import { serverKey } from "../../core/network/port_spans.ts";
import { causeSuffix } from "../../base/errors.ts";

/**
 * A userspace relay for the published ports of one protocol. It handles the cases that the kernel
 * cannot: IPv6 and the PROXY protocol.
 */
export interface PortRelay {
  /**
   * Serves exactly these ports. Returns an error message for each port that cannot be served, keyed
   * by `protocol/port`.
   */
  serve(ports: readonly RelayedPort[]): ReadonlyMap<string, string>;
}

/** One relay for each protocol; `src/adapters/network` implements them. */
export type PortRelays = Readonly<Record<RelayedPort["protocol"], PortRelay>>;

/** The most ports that a node relays. Single ports come before ranges. */
const MAX_RELAYED = 8_192;

/**
 * Serves the published ports that the agent relays in userspace. Returns a problem for each port
 * or range that cannot be served, keyed by `serverKey`. The node should still accept tasks despite
 * these errors, because other nodes would run into the same errors.
 */
export function relayAll(
  relays: PortRelays,
  { free, problems }: TakenLook,
): ReadonlyMap<string, NetworkProblem> {
  const bySize = free.filter(isRelayed).sort((a, b) => (a.count ?? 1) - (b.count ?? 1));
  let room = MAX_RELAYED;
  const wanted = bySize.map((server) => {
    const [first] = relayedPorts([server]);
    const fits = first !== undefined && (room -= server.count ?? 1) >= 0;
    return { server, first, fits, ports: fits ? relayedPorts(singlePorts(server)) : [] };
  });
  const all = wanted.flatMap(({ ports }) => ports);
  const failures = new Map<string, string>();
  for (const protocol of Object.keys(relays) as (keyof PortRelays)[]) {
    const served = all.filter((port) => port.protocol === protocol && !isNames(port));
    for (const [key, reason] of relays[protocol].serve(served)) failures.set(key, reason);
  }
  const reasonOf = (port: RelayedPort): string | undefined =>
    isNames(port)
      ? "the name server of the node's networks listens there"
      : failures.get(relayedKey(port));
  const found = new Map<string, NetworkProblem>();
  for (const { server, first, fits, ports } of wanted) {
    if (!first || server.engine || problems.has(serverKey(server))) continue;
    const failed = ports.find(reasonOf);
    if (fits && !failed) continue;
    const [how, kind] = first.header
      ? ["with the PROXY protocol", "port"] as const
      : ["over IPv6", "ipv6"] as const;
    const reason = failed
      ? `${server.count ? `port ${failed.published}: ` : ""}${reasonOf(failed)}`
      : `the agent relays at most ${MAX_RELAYED} ports; publish fewer`;
    const what = `is not ${server.count && fits ? "fully " : ""}answered ${how} on this node${
      causeSuffix(reason)
    }`;
    found.set(serverKey(server), portProblem(server, server.name, what, kind));
  }
  return found;
}

/** A relay at all addresses would keep the name server from listening at new gateways. */
const isNames = ({ protocol, published, addresses }: RelayedPort) =>
  protocol === "tcp" && published === NAME_SOCKET_PORT && !addresses;
