import type {
  Assignments,
  EndpointAssignment,
  NetworkAssignment,
  ServiceAssignment,
} from "../../model/calls/session.ts";
import { applyToDeclared, type DeclaredPorts } from "./declared_ports.ts";
import { asRanges } from "./port_spans.ts";

/** The overlay networks, endpoints and services that the managers sent to this node, by id. */
export interface Picture {
  readonly networks: ReadonlyMap<string, NetworkAssignment>;
  readonly endpoints: ReadonlyMap<string, EndpointAssignment>;
  readonly services: ReadonlyMap<string, ServiceAssignment>;
  readonly declared?: DeclaredPorts;
  /** Addresses of the tasks that this node avoids, because their nodes are silent. */
  readonly avoided?: ReadonlySet<string>;
}

export const EMPTY_PICTURE: Picture = {
  networks: new Map(),
  endpoints: new Map(),
  services: new Map(),
};

/**
 * Applies a complete or incremental update. Returns `before` itself if an incremental update
 * contains no network, endpoint or service, and changes no declared port.
 */
export function applyToPicture(before: Picture, assignments: Assignments): Picture {
  const { kind, update, remove } = assignments;
  const about = (item: { readonly kind: string }) =>
    item.kind === "network" || item.kind === "endpoint" || item.kind === "service";
  const declared = applyToDeclared(before.declared, assignments);
  const isSame = declared === before.declared && !update.some(about) && !remove.some(about);
  if (kind === "incremental" && isSame) return before;
  const start = kind === "complete" ? EMPTY_PICTURE : before;
  const networks = new Map(start.networks);
  const endpoints = new Map(start.endpoints);
  const services = new Map(start.services);
  for (const item of update) {
    if (item.kind === "network") networks.set(item.id, item.network);
    else if (item.kind === "endpoint") endpoints.set(item.id, item.endpoint);
    else if (item.kind === "service") services.set(item.id, withAllPorts(item.service));
  }
  for (const { kind: what, id } of remove) {
    if (what === "network") networks.delete(id);
    else if (what === "endpoint") endpoints.delete(id);
    else if (what === "service") services.delete(id);
  }
  return { networks, endpoints, services, ...(declared ? { declared } : {}) };
}

/**
 * Whether `after` only lacks tasks of the node `here` whose services get no traffic anyway. No
 * client needs the kernel to follow such a change at once.
 */
export function losesOnlyUnservedTasks(before: Picture, after: Picture, here: string): boolean {
  const isRestSame = after.declared === before.declared &&
    hasSameEntries(before.networks, after.networks) &&
    hasSameEntries(before.services, after.services) &&
    isPartOf(after.endpoints, before.endpoints);
  if (!isRestSame) return false;
  const served = new Set(
    before.endpoints.values().filter(({ serving }) => serving).map(({ serviceId }) => serviceId),
  );
  return before.endpoints.entries().every(([id, { nodeId, serviceId }]) =>
    after.endpoints.has(id) || (nodeId === here && !served.has(serviceId))
  );
}

const isPartOf = <T>(part: ReadonlyMap<string, T>, whole: ReadonlyMap<string, T>): boolean =>
  part.entries().every(([id, value]) => whole.get(id) === value);

const hasSameEntries = <T>(a: ReadonlyMap<string, T>, b: ReadonlyMap<string, T>): boolean =>
  a.size === b.size && isPartOf(a, b);

function withAllPorts(told: ServiceAssignment): ServiceAssignment {
  if (told.localPorts) return { ...told, ports: asRanges(told.localPorts) };
  const { boundPorts, ...service } = told;
  if (!service.ports && !boundPorts) return told;
  return { ...service, ports: asRanges([...service.ports ?? [], ...boundPorts ?? []]) };
}

const rank = ({ serving, draining }: EndpointAssignment): number => serving ? 2 : draining ? 1 : 0;

/** A service that is created again has a new id, and its former addresses. */
const isSameService = (a: EndpointAssignment, b: EndpointAssignment): boolean =>
  a.serviceId === b.serviceId || (a.service !== undefined && a.service === b.service);

/**
 * Leaves each fixed address to one endpoint. A task and its successor both have the address, and
 * the kernel must lead it to the node of the running one.
 */
export function withOneHolder(picture: Picture): Picture {
  const shared = new Set<string>();
  const holders = new Map<string, EndpointAssignment>();
  for (const endpoint of picture.endpoints.values()) {
    for (const { address, address6 } of endpoint.addresses) {
      for (const key of address6 ? [address, address6] : [address]) {
        const other = holders.get(key);
        if (other && isSameService(other, endpoint)) shared.add(key);
        if (!other || rank(endpoint) > rank(other)) holders.set(key, endpoint);
      }
    }
  }
  if (shared.size === 0) return picture;
  const endpoints = [...picture.endpoints].map(([id, endpoint]) => {
    const holds = (key = ""): boolean => !shared.has(key) || holders.get(key) === endpoint;
    const addresses = endpoint.addresses.filter((on) => holds(on.address) && holds(on.address6));
    return [id, { ...endpoint, addresses }] as const;
  });
  return { ...picture, endpoints: new Map(endpoints) };
}
