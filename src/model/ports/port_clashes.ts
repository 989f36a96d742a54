/**
 * Finds the port numbers that two services publish, and decides whether both can be served at
 * different addresses of a host.
 */
import { perObject } from "../../base/per_object.ts";
import type { Service } from "../services/service.ts";
import type { PortConfig, ServiceSpec } from "../services/service_spec.ts";
import { sourceOf } from "./port_source.ts";
import { portAddresses } from "./port_addresses.ts";

interface SharedPort {
  readonly number: number;
  readonly other: Service;
  /** The entry of `other` that has the number. */
  readonly taken: PortConfig;
  /**
   * What lets both services have the number; undefined if they clash. With `nodes`, both have
   * mode=host, so their tasks can run on different nodes.
   */
  readonly apartBy: "nodes" | "addresses" | undefined;
}

/** Caches, for each spec and each of its ports, the addresses at which the port answers. */
const usesOf = perObject((spec: ServiceSpec) => perObject(portUses(spec)));

/** The ports of `spec` that `others` publish too. The work grows with the sum of their ports. */
export function* sharedPorts(
  spec: ServiceSpec,
  others: Iterable<Service>,
): Generator<SharedPort, undefined> {
  const wanted = portsByNumber(spec);
  if (wanted.size === 0) return;
  for (const other of others) {
    // Unlike the spec, the endpoint also contains the ports that fleet chose.
    for (const taken of other.Endpoint?.Ports ?? other.Spec.EndpointSpec?.Ports ?? []) {
      for (const number of numbersOf(taken)) {
        for (const port of wanted.get(number) ?? []) {
          if ((port.Protocol || "tcp") !== (taken.Protocol || "tcp")) continue;
          yield { number, other, taken, apartBy: separation(spec, port, other.Spec, taken) };
        }
      }
    }
  }
}

function portsByNumber(spec: ServiceSpec): Map<number, PortConfig[]> {
  const byNumber = new Map<number, PortConfig[]>();
  for (const port of spec.EndpointSpec?.Ports ?? []) {
    for (const number of numbersOf(port)) {
      if (!byNumber.has(number)) byNumber.set(number, []);
      byNumber.get(number)!.push(port);
    }
  }
  return byNumber;
}

function separation(
  spec: ServiceSpec,
  port: PortConfig,
  otherSpec: ServiceSpec,
  otherPort: PortConfig,
): SharedPort["apartBy"] {
  if (port.PublishMode === "host" && otherPort.PublishMode === "host") return "nodes";
  if (areApart(usesOf(spec)(port), usesOf(otherSpec)(otherPort))) return "addresses";
  return undefined;
}

/** The published numbers of a port or a range. None if fleet has yet to choose them. */
function* numbersOf({ PublishedPort: first, Count = 1 }: PortConfig): Generator<number> {
  if (!first) return;
  for (let i = 0; i < Count; i++) yield first + i;
}

/**
 * How a service uses a port number. `addresses` is undefined if the port answers at all addresses.
 * `count` is set if the port is part of a range. `source` says which client address the tasks see;
 * with `proxy`, they get it by the PROXY protocol.
 */
interface PortUse {
  readonly addresses?: readonly string[] | undefined;
  readonly count?: number | undefined;
  readonly source?: string | undefined;
}

/** Returns a look-up for what {@link areApart} must know of a service's port. */
export function portUses(spec: ServiceSpec): (port: PortConfig) => PortUse {
  const addressesOf = portAddresses(spec);
  return (port) => ({
    addresses: port.PublishMode === "host" ? undefined : addressesOf(port),
    count: port.Count,
    source: sourceOf(spec, port.PublishedPort ?? 0),
  });
}

const setOf = perObject((addresses: readonly string[]) => new Set(addresses));

/**
 * Whether two uses of one port number can both be served. The kernel tells single ports apart by
 * their address. But the agent relays IPv6 and the PROXY protocol itself, and it can relay each
 * number only once.
 */
export function areApart(a: PortUse, b: PortUse): boolean {
  if (!a.addresses || !b.addresses) return false;
  if (a.count || b.count) return false;
  if (!setOf(a.addresses).isDisjointFrom(setOf(b.addresses))) return false;
  return !(isRelayed(a) && isRelayed(b));
}

function isRelayed({ addresses = [], source }: PortUse): boolean {
  return source === "proxy" || addresses.some((address) => address.includes(":"));
}
