/**
 * A program outside fleet can listen at a port that a new service wants to publish. This file
 * chooses the ports to ask the nodes about, and keeps the new service off the nodes at which one is
 * taken.
 */
import { AVOID_LABEL } from "@/src/model/containers/bind_settings.ts";
import { portAddresses } from "@/src/model/ports/port_addresses.ts";
import { eachPort } from "@/src/model/ports/port_ranges.ts";
import type { PortConfig, ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import {
  type AskedPort,
  FIRST_CLIENT_PORT,
  MAX_ASKED_PORTS,
} from "@/src/model/ports/asked_port.ts";

/** For each node's id, the names of the programs at its taken ports, by {@link portKey}. */
export type TakenPorts = ReadonlyMap<string, Readonly<Record<string, string>>>;

export const portKey = ({ Protocol, PublishedPort }: PortConfig): string =>
  `${Protocol || "tcp"}/${PublishedPort}`;

/** The ports without which a task does not start. A range works without some of its ports. */
export function neededPorts({ EndpointSpec, Mode }: ServiceSpec): PortConfig[] {
  if (Mode?.Global || Mode?.GlobalJob) return [];
  return (EndpointSpec?.Ports ?? []).filter(({ PublishedPort, Count }) => PublishedPort && !Count);
}

/**
 * The ports about which the nodes are asked: those of `specs` that no service publishes yet. At the
 * others, fleet itself listens. Empty for a single node, because there is no other to choose.
 */
export function portsToAsk(view: View, specs: readonly ServiceSpec[]): AskedPort[] {
  if (view.count("node") < 2 || specs.flatMap(neededPorts).length === 0) return [];
  const published = new Set(
    [...view.all("service")].flatMap(({ Spec }) => eachPort(Spec.EndpointSpec?.Ports)).map(portKey),
  );
  const asked = specs.flatMap((spec) =>
    neededPorts(spec).filter((port) => !published.has(portKey(port)))
      .flatMap((port) => askedPort(spec, port) ?? [])
  );
  return asked.slice(0, MAX_ASKED_PORTS);
}

/** The question about one port. Undefined if a node cannot tell whether a server has this port. */
export function askedPort(spec: ServiceSpec, config: PortConfig): AskedPort | undefined {
  const protocol = config.Protocol || "tcp";
  const port = config.PublishedPort!;
  const isVisible = protocol === "tcp" || (protocol === "udp" && port < FIRST_CLIENT_PORT);
  if (!isVisible) return undefined;
  const addresses = config.PublishMode === "host" ? undefined : portAddresses(spec)(config);
  return { protocol, port, ...(addresses && { addresses }) };
}

/** The ids of the nodes that would refuse the service's tasks. */
export const refusingNodes = (spec: ServiceSpec, taken: TakenPorts): string[] =>
  [...taken].filter(([, users]) => neededPorts(spec).some((port) => portKey(port) in users))
    .map(([id]) => id).sort();

/**
 * Labels a new service with the nodes at which one of its ports is taken, so that its data does not
 * begin there. An existing service keeps its label, so that the next deployment finds no change.
 */
export function withAvoided(view: View, spec: ServiceSpec, taken: TakenPorts): ServiceSpec {
  const existing = view.byName("service", spec.Name!);
  const ids = existing ? existing.Spec.Labels?.[AVOID_LABEL] : refusingNodes(spec, taken).join();
  return ids ? { ...spec, Labels: { ...spec.Labels, [AVOID_LABEL]: ids } } : spec;
}
