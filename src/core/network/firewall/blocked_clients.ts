/** Finds the clients that the owner's rules keep from this node's ports, for the other nodes. */
import {
  type AddressSet,
  allAddresses,
  intersection,
  largestSpans,
  parseAddressSet,
  spanTexts,
  union,
  without,
} from "../../../base/address_set.ts";
import { fnv32 } from "../../../base/fnv.ts";
import type { BlockedClients } from "../../../model/ports/blocked_clients.ts";
import { type GuardedPort, guardedPort, PROXY_PORTS } from "../../../model/ports/guarded_port.ts";
import { hasProxy } from "../declared_ports.ts";
import type { Picture } from "../picture.ts";
import { serverKey } from "../port_spans.ts";
import { type Route, type Step, stepsOf } from "./client_walk.ts";
import { blocking, INNER_DEVICE, type Sight } from "./decisions.ts";
import { decide, type OwnerRules, sightsOf, type Surroundings, wayOf } from "./port_guard.ts";
import type { Hooked } from "./rules.ts";

/** A port of the mesh or of the proxy, as this node's firewall meets it. */
export interface JudgedPort extends GuardedPort {
  /** Whether a task of the port's service is on this node. */
  readonly hasTask: boolean;
}

/** The spans of addresses in a node's report. Beyond that, the smallest are left out: single bans. */
const MAX_SPANS = 1_000;
const MIN_SPANS_PER_LIST = 16;

export function judgedPorts(
  { services, endpoints, declared }: Picture,
  nodeId: string,
): JudgedPort[] {
  const own = endpoints.values().filter((endpoint) => endpoint.nodeId === nodeId);
  const tasks = Map.groupBy(own, ({ serviceId }) => serviceId);
  const ofMesh = [...services].flatMap(([id, { ports = [] }]) => {
    const ofEngine = tasks.get(id)?.flatMap(({ publishing }) => publishing?.ports ?? []) ?? [];
    return ports.flatMap((published): JudgedPort[] => {
      const port = guardedPort(published);
      if (!port) return [];
      const isEngines = ofEngine.some((one) => serverKey(one) === serverKey(published));
      return [{ ...port, ...(isEngines && { kind: "engine" }), hasTask: tasks.has(id) }];
    });
  });
  // `INPUT` does not count for domains, because it closes these ports on most machines behind an entrance.
  const ofProxy = hasProxy(declared) ? PROXY_PORTS : [];
  return [...ofMesh, ...ofProxy.map((port) => ({ ...port, hasTask: false }))];
}

type Passage = readonly [Hooked, Sight];

/**
 * The chains that judge the port's clients. `INPUT` counts only beside a task: a plain container
 * that is away had its port past that chain.
 */
function passagesOf(port: JudgedPort, rules: OwnerRules, around: Surroundings): Passage[] {
  const { FORWARD, INPUT } = sightsOf(port, around);
  const way = wayOf(port, rules.family, around.mesh);
  const hasSocket = way === "socket" || rules.family === 6;
  const forward = hasSocket ? rules.user : [rules.beforeEngine, ...rules.nftForward];
  const input = port.hasTask && (hasSocket || way === "ipvs") ? rules.input : [];
  return [
    ...forward.map((hooked) => [hooked, FORWARD] as const),
    ...input.map((hooked) => [hooked, INPUT] as const),
  ].filter(([hooked, sight]) => blocking(decide([hooked], sight)).length > 0);
}

/** Whether a rule can block one of the ports. If none can, {@link blockedClients} needs no routes. */
export const mayBlock = (
  ports: readonly JudgedPort[],
  families: readonly OwnerRules[],
  around: Surroundings,
): boolean =>
  ports.some((port) => families.some((rules) => passagesOf(port, rules, around).length > 0));

/** An entry of `ip -j route show table all`. */
export interface ListedRoute {
  readonly dst?: string;
  readonly dev?: string;
  readonly type?: string;
  readonly table?: string;
}

/** Gives each address to its longest route. Only the main table's default route counts. */
export function routesOf(family: 4 | 6, listed: readonly ListedRoute[]): Route[] {
  const lengthOf = ({ dst = "" }: ListedRoute): number =>
    dst === "default" ? 0 : Number(dst.split("/")[1] ?? 128);
  const usable = listed.filter(({ dst, dev, type, table }) =>
    dev && !INNER_DEVICE.test(dev) && !type && (dst !== "default" || !table)
  );
  let left = allAddresses(family);
  return usable.sort((a, b) => lengthOf(b) - lengthOf(a)).map(({ dst = "", dev = "" }) => {
    const to = dst === "default" ? left : intersection(left, parseAddressSet([dst]) ?? []);
    left = without(left, to);
    return { device: dev, to };
  });
}

interface Verdict {
  readonly certain: AddressSet;
  readonly doubtful: AddressSet;
  /** Equal on two nodes whose rules decide alike about the doubtful clients. */
  readonly fingerprint: number;
}

function verdictOf(
  port: JudgedPort,
  families: readonly OwnerRules[],
  around: Surroundings,
  routes: readonly Route[],
): Verdict {
  // The machine's own programs reach its ports past all these chains.
  const own = union(...around.addresses.map((address) => parseAddressSet([address]) ?? []));
  const walk = (isStrict: boolean): Step[] =>
    families.flatMap((rules) =>
      passagesOf(port, rules, around).flatMap(([hooked, sight]) =>
        stepsOf(hooked, without(allAddresses(rules.family), own), { sight, routes, isStrict })
      )
    );
  const blockedBy = (steps: readonly Step[]): AddressSet =>
    union(...steps.map(({ blocked }) => blocked));
  const strict = walk(true);
  const certain = blockedBy(strict.some(({ isUnread }) => isUnread) ? walk(false) : strict);
  const doubtful = without(blockedBy(strict), certain);
  const deciding = strict
    .filter(({ isUnread, blocked }) => isUnread || intersection(blocked, doubtful).length > 0)
    // Each machine has its own names for interfaces.
    .map(({ rule }) => rule.replace(/ (-i|iifname|iif) \S+/, ""));
  return { certain, doubtful, fingerprint: fnv32(deciding.join("\n")) };
}

/** The node's report. Ports with the same clients share an entry. */
export function blockedClients(
  ports: readonly JudgedPort[],
  families: readonly OwnerRules[],
  around: Surroundings,
  routes: readonly Route[],
): BlockedClients[] {
  const judged = ports.map((port) => ({ port, ...verdictOf(port, families, around, routes) }))
    .filter(({ certain, doubtful }) => certain.length + doubtful.length > 0);
  const groups = [
    ...Map.groupBy(
      judged,
      ({ certain, doubtful, fingerprint }) =>
        `${spanTexts(certain)} ${spanTexts(doubtful)} ${doubtful.length > 0 && fingerprint}`,
    ).values(),
  ];
  const room = Math.max(MIN_SPANS_PER_LIST, Math.floor(MAX_SPANS / groups.length / 2));
  return groups.map((group) => {
    const { certain, doubtful, fingerprint: Fingerprint } = group[0]!;
    // A ban splits the doubtful clients, so their list includes the certain ones.
    const all = largestSpans(union(certain, doubtful), room);
    return {
      Ports: group.map(({ port }) => `${port.protocol}/${port.published}`).sort(),
      Clients: spanTexts(largestSpans(certain, room)),
      ...(doubtful.length > 0 && { Doubtful: { Clients: spanTexts(all), Fingerprint } }),
    };
  }).sort((a, b) => a.Ports[0]! < b.Ports[0]! ? -1 : 1);
}
