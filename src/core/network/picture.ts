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

function withAllPorts(told: ServiceAssignment): ServiceAssignment {
  if (told.localPorts) return { ...told, ports: asRanges(told.localPorts) };
  const { boundPorts, ...service } = told;
  if (!service.ports && !boundPorts) return told;
  return { ...service, ports: asRanges([...service.ports ?? [], ...boundPorts ?? []]) };
}
