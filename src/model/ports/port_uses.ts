/** Decides whether one port number can be published twice, at different addresses of a host. */
import { perObject } from "../../base/per_object.ts";
import type { PortConfig, ServiceSpec } from "../services/service_spec.ts";
import { sourceOf } from "./port_source.ts";
import { portAddresses } from "./port_addresses.ts";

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
