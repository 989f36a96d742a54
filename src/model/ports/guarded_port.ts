/** Describes a published port for the check of a node's firewall, and the check's result. */
import { bool, type Infer, list, obj, oneOf, opt, str, uint } from "../json.ts";
import { isLoopback } from "./port_addresses.ts";
import { WEB_PORTS } from "../domains/web_ports.ts";
import type { Problem } from "../problem.ts";

export const GuardedPort = obj({
  protocol: oneOf(["tcp", "udp", "sctp"]),
  published: uint,
  target: uint,
  count: opt(uint),
  /**
   * What handles a connection from an IPv4 client.
   * - `balanced`: the node's load balancer, which is IPVS or nftables.
   * - `translated`: address translation in nftables, whichever load balancer the node has.
   * - `engine`: the Docker Engine, which publishes the port itself.
   * - `socket`: a socket of the agent or the proxy.
   */
  kind: oneOf(["balanced", "translated", "engine", "socket"]),
});
export type GuardedPort = Infer<typeof GuardedPort>;

export const PROXY_PORTS: readonly GuardedPort[] = WEB_PORTS.map((port) => (
  { protocol: "tcp", published: port, target: port, kind: "socket" }
));

/** A port of the routing mesh, which every node accepts and passes on to a task. */
interface MeshPort extends Omit<GuardedPort, "kind" | "count"> {
  /** The number of ports in a range. */
  readonly count?: number | undefined;
  /** The node's addresses at which the port answers; absent for all. */
  readonly addresses?: readonly string[] | undefined;
  /** How tasks see the clients; see `port_source.ts`. */
  readonly source?: string;
}

/** Describes a port of the mesh. Undefined if no other machine can reach it. */
export function guardedPort(port: MeshPort): GuardedPort | undefined {
  if (port.addresses?.every(isLoopback)) return undefined;
  const { protocol, published, target, count } = port;
  return { protocol, published, target, ...(count ? { count } : {}), kind: kindOf(port) };
}

function kindOf(port: MeshPort): GuardedPort["kind"] {
  if (port.source === "proxy") return "socket";
  return port.count || port.addresses ? "translated" : "balanced";
}

/** What the rules of a node's owner mean for one port. */
export const PortRules = obj({
  /** The first rule that could block the port if Docker itself published it. */
  Blocker: opt(str),
  /** Whether any rule on the path that the port's packets really take can block them. */
  IsFiltered: bool,
  /**
   * The rules that treat the port differently than a port that Docker publishes. `Cause` says why.
   * - `forward`, `ipvs`, `socket`: the packets take that path, and so miss the rule.
   * - `network`: the rule names another network, and so misses the port.
   * - `closed`: the rule blocks the port, although a port of Docker would be open.
   */
  Gaps: list(obj({ Rule: str, Cause: oneOf(["forward", "ipvs", "socket", "network", "closed"]) })),
});
export type PortRules = Infer<typeof PortRules>;

/** The answer to `GET /fleet/doctor/firewalls`. */
export interface FirewallFindings {
  readonly Problems: readonly Problem[];
  /** The nodes that gave no answer. */
  readonly Unchecked: readonly { readonly Node: string; readonly Reason: string }[];
}
