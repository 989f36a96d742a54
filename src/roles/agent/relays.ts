import { NAME_PORT, relayedKey, relayedPorts } from "../../core/network/relay/relayed_ports.ts";
import type { RelayedPort } from "../../core/network/relay/relayed_ports.ts";
import { type NetworkProblem, portProblem } from "../../model/network_problem.ts";
import type { TakenLook } from "./taken_ports.ts";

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

/**
 * Serves the published ports that the agent relays in userspace. Returns a problem for each
 * port that cannot be served, keyed by `protocol/port`. The node should still accept tasks despite
 * these errors, because other nodes would run into the same errors.
 */
export function relayAll(
  relays: PortRelays,
  { free, problems }: TakenLook,
): ReadonlyMap<string, NetworkProblem> {
  const ports = relayedPorts(free);
  const failures = new Map<string, string>();
  for (const protocol of Object.keys(relays) as (keyof PortRelays)[]) {
    const served = ports.filter((port) => port.protocol === protocol && !isNames(port));
    for (const [key, reason] of relays[protocol].serve(served)) failures.set(key, reason);
  }
  const found = new Map<string, NetworkProblem>();
  for (const port of ports) {
    const key = relayedKey(port);
    const reason = isNames(port)
      ? "the name server of the node's networks listens there"
      : failures.get(key);
    if (reason === undefined || problems.has(key)) continue;
    const [how, kind] = port.header
      ? ["with the PROXY protocol", "port"] as const
      : ["over IPv6", "ipv6"] as const;
    const what = `is not answered ${how} on this node: ${reason}`;
    found.set(key, portProblem(port, port.service, what, kind));
  }
  return found;
}

const isNames = ({ protocol, published, addresses }: RelayedPort) =>
  protocol === "tcp" && published === NAME_PORT && !addresses;
