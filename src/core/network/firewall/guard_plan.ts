/** Applies `port_guard.ts` to all ports of a node. */
import { type GuardedPort, guardedPort, PROXY_PORTS } from "../../../model/ports/guarded_port.ts";
import type { MeshKind } from "../balancing/balancer.ts";
import { hasProxy } from "../declared_ports.ts";
import type { DesiredState } from "../desired.ts";
import type { Picture } from "../picture.ts";
import { serverKey } from "../port_spans.ts";
import { planCalls } from "./own_rules.ts";
import { guardOf, type Hook, type OwnerRules, type Surroundings, wayOf } from "./port_guard.ts";
import type { JudgedPort } from "./blocked_clients.ts";
import type { BlockedClients } from "../../../model/ports/blocked_clients.ts";

/** The ports of a node that other machines can reach. */
export interface NodePorts extends Omit<Surroundings, "addresses"> {
  readonly ports: readonly GuardedPort[];
  /** Set if IPVS takes the packets between containers through `INPUT` and `OUTPUT`. */
  readonly passesVips?: boolean;
  /** The ports whose blocked clients the other nodes must know. */
  readonly judged?: readonly JudgedPort[];
  /** The ids of those nodes. A new one makes the agent read the firewall at once. */
  readonly peers?: readonly string[];
}

export function nodePorts(
  { published, networks }: Pick<DesiredState, "published" | "networks">,
  { declared }: Picture,
  mesh: MeshKind,
): NodePorts {
  return {
    mesh,
    passesVips: mesh === "ipvs" && networks.length > 0,
    subnets: networks.filter(({ ingress }) => ingress).map(({ subnet }) => subnet),
    ports: [
      ...published.flatMap((server) => guardedPort(server) ?? []),
      ...hasProxy(declared) ? PROXY_PORTS : [],
    ],
  };
}

/** The owner's firewall as a node has read it. */
export interface FirewallListing {
  /** The lines of `iptables -S` and `ip6tables -S`. */
  readonly four: readonly string[];
  readonly six: readonly string[];
  /** The owner's tables of nftables. They are read only for a node with ports. */
  readonly tables: readonly string[];
}

/** What a node has found when it has guarded its ports. */
export interface Guarded {
  readonly listing?: FirewallListing;
  /** The `serverKey` of each port that nftables must translate in place of IPVS. */
  readonly forwarded: readonly string[];
  readonly blocked: readonly BlockedClients[];
}

export interface GuardPlan {
  /** The arguments of each call of `iptables` or `ip6tables`. */
  readonly commands: readonly string[];
  /** The `serverKey` of each port that nftables must translate in place of IPVS. */
  readonly forwarded: readonly string[];
}

/** @param filter the lines of `iptables -S` from which `rules` was read */
export function planGuards(
  { ports, passesVips = false, ...around }: NodePorts & Surroundings,
  rules: OwnerRules,
  filter: readonly string[],
): GuardPlan {
  const guards = ports.map((port) => ({ port, ...guardOf(port, rules, around) }));
  const calledFrom = (hook: Hook): GuardedPort[] =>
    guards.filter(({ calls }) => calls.includes(hook)).map(({ port }) => port);
  const output = calledFrom("OUTPUT");
  const balanced = ports.filter((port) => wayOf(port, rules.family, around.mesh) === "ipvs");
  const isAll = output.length > 0 && output.length === balanced.length;
  return {
    commands: planCalls(
      filter,
      calledFrom("INPUT"),
      isAll ? "all" : output,
      passesVips && rules.family === 4,
    ),
    forwarded: guards.filter(({ isForwarded }) => isForwarded).map(({ port }) => serverKey(port)),
  };
}
