/** Published ports that answer only at some addresses of their hosts. */
import { canonicalAddress } from "../base/address_range.ts";
import { FleetError } from "../base/errors.ts";
import { ownLabel } from "./own_labels.ts";
import type { PortConfig, ServiceSpec, TaskSpec } from "./service_spec.ts";

/**
 * Container label with entries such as `127.0.0.1:8080:80/tcp`, separated by commas. An entry
 * without a published port applies to the ports of that target whose number fleet chooses.
 */
export const PORTS_LABEL = "fleet.ports";

const ENTRY = /^(?:\[(.+)\]|([\d.]+)):([1-9]\d*)?:([1-9]\d*)(?:\/(tcp|udp|sctp))?$/;

export const isLoopback = (address: string): boolean =>
  address === "::1" || address.startsWith("127.");

export const isWildcard = (address: string): boolean => address === "0.0.0.0" || address === "::";

/** The address as it is written before a port. */
const hostText = (address: string): string => address.includes(":") ? `[${address}]` : address;

const keyOf = ({ PublishedPort, TargetPort, Protocol }: PortConfig): string =>
  `${PublishedPort || ""}:${TargetPort}/${Protocol || "tcp"}`;

export const portEntry = (address: string, port: PortConfig): string =>
  `${hostText(address)}:${keyOf(port)}`;

interface Entry {
  readonly address: string;
  readonly port: PortConfig;
}

function entryTexts(task: TaskSpec | undefined): string[] {
  return (ownLabel(task?.ContainerSpec?.Labels, PORTS_LABEL) ?? "").split(/[\s,]+/).filter(Boolean);
}

function parseEntry(text: string): Entry | undefined {
  const [, six, four = "", published = 0, target, Protocol = "tcp"] = ENTRY.exec(text) ?? [];
  const address = canonicalAddress(six ?? four);
  if (address === undefined || isWildcard(address)) return undefined;
  return {
    address,
    port: { PublishedPort: Number(published), TargetPort: Number(target), Protocol },
  };
}

export const hasPortAddresses = (task: TaskSpec | undefined): boolean =>
  entryTexts(task).length > 0;

/**
 * Returns a look-up for the addresses of a port of the spec or of its endpoint. The result is
 * undefined for a port that answers at all addresses.
 */
export function portAddresses(
  { TaskTemplate, EndpointSpec }: Pick<ServiceSpec, "TaskTemplate" | "EndpointSpec">,
): (port: PortConfig) => string[] | undefined {
  const entries = entryTexts(TaskTemplate).flatMap((text) => parseEntry(text) ?? []);
  if (entries.length === 0) return () => undefined;
  const byPort = Map.groupBy(entries, ({ port }) => keyOf(port));
  const written = new Set(EndpointSpec?.Ports?.map(keyOf));
  return (port) => {
    const found = byPort.get(keyOf(port)) ?? byPort.get(
      keyOf(written.has(keyOf(port)) ? port : { ...port, PublishedPort: 0 }),
    );
    return found && [...new Set(found.map(({ address }) => address))];
  };
}

/** @throws FleetError invalid */
export function checkPortAddresses(spec: ServiceSpec): void {
  const ports = spec.EndpointSpec?.Ports ?? [];
  const addressesOf = portAddresses(spec);
  const targetOf = (port: PortConfig): string => keyOf({ ...port, PublishedPort: 0 });
  const written = new Set(ports.map(keyOf));
  const open = new Set(ports.filter((port) => !addressesOf(port)).map(targetOf));
  for (const text of entryTexts(spec.TaskTemplate)) {
    const bad = (advice: string): never => {
      throw new FleetError("invalid", `${PORTS_LABEL}: "${text}": ${advice}`);
    };
    const { address, port } = parseEntry(text) ?? bad("write it like 127.0.0.1:8080:80/tcp");
    if (port.Protocol === "sctp" && address.includes(":")) bad("give SCTP an IPv4 address");
    // A new number for a private port must not make the port public.
    if (!written.has(keyOf(port)) && open.has(targetOf(port))) {
      bad("the target is published at another port: change or remove this container label too");
    }
  }
}

/** Returns a look-up for the text before a port in lists: `*`, or its addresses. */
export function portHosts(spec: ServiceSpec = {}): (port: PortConfig) => string {
  const addressesOf = portAddresses(spec);
  return (port) => addressesOf(port)?.map(hostText).join("+") ?? "*";
}
