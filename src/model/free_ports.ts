import { endpointOf } from "./service.ts";
import type { Endpoint, Service } from "./service.ts";
import type { PortConfig, ServiceSpec } from "./service_spec.ts";
import type { View } from "./view.ts";

/**
 * Range of automatically assigned ports, for services that publish a port without choosing its
 * number. The range is the same as in Swarm.
 */
export const FREE_PORTS = { first: 30_000, last: 32_767 } as const;

/**
 * Returns the service's endpoint, after assigning a free port number to each ingress port whose
 * spec has no `PublishedPort`. A port keeps its previous number if that number is still free. If
 * the range has no free number left, the port stays unassigned.
 */
export function withFreePorts(view: View, spec: ServiceSpec, before?: Service): Endpoint {
  const endpoint = endpointOf(spec);
  if (!endpoint.Ports?.length) return { ...endpoint, Ports: [] };
  const taken = new Set<string>();
  for (const service of view.all("service")) {
    if (service.ID === before?.ID) continue;
    for (const port of service.Endpoint?.Ports ?? []) taken.add(portKey(port));
  }
  for (const port of endpoint.Ports ?? []) taken.add(portKey(port));
  const withNumbers = (
    ports: readonly PortConfig[],
    choose: (port: PortConfig) => number | undefined,
  ) =>
    ports.map((port) => {
      if (port.PublishedPort || port.PublishMode === "host") return port;
      const chosen = choose(port);
      if (!chosen) return port;
      taken.add(portKey({ ...port, PublishedPort: chosen }));
      return { ...port, PublishedPort: chosen };
    });
  // First give existing ports their previous numbers, so that a new port cannot take those numbers.
  const kept = withNumbers(
    endpoint.Ports ?? [],
    (port) =>
      before?.Endpoint?.Ports?.find((other) => isSame(other, port) && !taken.has(portKey(other)))
        ?.PublishedPort,
  );
  return { ...endpoint, Ports: withNumbers(kept, (port) => freePort(taken, port)) };
}

/** Identifies a published port: `8080/tcp`. */
export function portKey({ PublishedPort, Protocol }: PortConfig): string {
  return `${PublishedPort}/${Protocol ?? "tcp"}`;
}

function freePort(taken: ReadonlySet<string>, port: PortConfig): number | undefined {
  for (let candidate: number = FREE_PORTS.first; candidate <= FREE_PORTS.last; candidate++) {
    if (!taken.has(portKey({ ...port, PublishedPort: candidate }))) return candidate;
  }
  return undefined;
}

function isSame(a: PortConfig, b: PortConfig): boolean {
  return a.TargetPort === b.TargetPort && (a.Protocol ?? "tcp") === (b.Protocol ?? "tcp") &&
    (a.PublishMode ?? "ingress") === (b.PublishMode ?? "ingress");
}
