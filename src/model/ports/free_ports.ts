/** Chooses the numbers of ports that a service publishes without giving a number. */
import { type Endpoint, endpointOf, type Service } from "../services/service.ts";
import type { PortConfig, ServiceSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";
import { eachPort, hasRanges, inRanges } from "./port_ranges.ts";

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
  const { Ports = [] } = endpoint;
  if (!Ports.some(needsNumber)) return endpoint;
  const taken = portsOfOtherServices(view, before?.ID);
  for (const port of eachPort(Ports)) taken.add(portKey(port));
  // First give existing ports their previous numbers, so that a new port cannot take those numbers.
  const kept = withPreviousNumbers(eachPort(Ports), eachPort(before?.Endpoint?.Ports), taken);
  const numbered = withLowestFreeNumbers(kept, taken);
  return { ...endpoint, Ports: hasRanges(Ports) ? inRanges(numbered) : numbered };
}

/** The {@link portKey} of each port that a service other than `serviceId` publishes. */
function portsOfOtherServices(view: View, serviceId: string | undefined): Set<string> {
  const keys = new Set<string>();
  for (const service of view.all("service")) {
    if (service.ID === serviceId) continue;
    for (const port of eachPort(service.Endpoint?.Ports)) keys.add(portKey(port));
  }
  return keys;
}

function withPreviousNumbers(
  ports: readonly PortConfig[],
  previous: readonly PortConfig[],
  taken: Set<string>,
): PortConfig[] {
  const previousByTarget = Map.groupBy(previous, targetKey);
  return ports.map((port) => {
    if (!needsNumber(port)) return port;
    const free = previousByTarget.get(targetKey(port))?.find((old) => !taken.has(portKey(old)));
    return free?.PublishedPort ? claimNumber(port, free.PublishedPort, taken) : port;
  });
}

function withLowestFreeNumbers(ports: readonly PortConfig[], taken: Set<string>): PortConfig[] {
  // For each protocol, the search continues where the last one ended.
  const searchFrom = new Map<string, number>();
  return ports.map((port) => {
    if (!needsNumber(port)) return port;
    const { Protocol = "tcp" } = port;
    let number = searchFrom.get(Protocol) ?? FREE_PORTS.first;
    while (taken.has(portKey({ Protocol, PublishedPort: number }))) number++;
    searchFrom.set(Protocol, number);
    return number <= FREE_PORTS.last ? claimNumber(port, number, taken) : port;
  });
}

/** Returns the port with this published number, and adds it to `taken`. */
function claimNumber(port: PortConfig, number: number, taken: Set<string>): PortConfig {
  const numbered = { ...port, PublishedPort: number };
  taken.add(portKey(numbered));
  return numbered;
}

/** Identifies a published port: `8080/tcp`. */
export function portKey({ PublishedPort, Protocol }: PortConfig): string {
  return `${PublishedPort}/${Protocol ?? "tcp"}`;
}

const needsNumber = ({ PublishedPort, PublishMode }: PortConfig): boolean =>
  !PublishedPort && PublishMode !== "host";

const targetKey = ({ TargetPort, Protocol = "tcp", PublishMode = "ingress" }: PortConfig): string =>
  `${TargetPort}/${Protocol} ${PublishMode}`;
