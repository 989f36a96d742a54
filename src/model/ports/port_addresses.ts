/**
 * Published ports that answer only at some addresses of their hosts, as `127.0.0.1:8080:80` does in
 * a compose file. Docker's service spec has no field for the address, so a container label has it.
 */
import { canonicalAddress } from "../../base/addresses.ts";
import { ownLabel } from "../labels/own_labels.ts";
import type { PortConfig, ServiceSpec, TaskSpec } from "../services/service_spec.ts";
import { inSpan, mappingText } from "./port_ranges.ts";

/**
 * Container label with entries such as `127.0.0.1:8080:80/tcp`, separated by commas. An entry
 * without a published port applies to the ports of that target whose number fleet chooses. An entry
 * can be a range: `127.0.0.1:10000-13000:10000-13000/udp`.
 */
export const PORTS_LABEL = "fleet.ports";

/** Matches `ADDRESS:[PUBLISHED[-LAST]]:TARGET[-LAST][/PROTOCOL]`, with IPv6 in brackets. */
const ENTRY =
  /^(?:\[(.+)\]|([\d.]+)):(?:([1-9]\d*)(?:-(\d+))?)?:([1-9]\d*)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/;

interface Entry {
  readonly address: string;
  readonly port: PortConfig;
}

/**
 * Returns a look-up for the addresses of a port of the spec or of its endpoint. The result is
 * undefined for a port that answers at all addresses.
 */
export function portAddresses(
  { TaskTemplate, EndpointSpec }: Pick<ServiceSpec, "TaskTemplate" | "EndpointSpec">,
): (port: PortConfig) => string[] | undefined {
  const entries = entriesOf(TaskTemplate).map(({ address, port }) => ({ ...port, address }));
  if (entries.length === 0) return () => undefined;
  const entriesAt = portFinder(entries);
  const specPortsAt = portFinder(EndpointSpec?.Ports ?? []);
  return (port) => {
    let found = entriesAt(port);
    // If the spec lacks this port, fleet has chosen its number, and its entry has no number.
    if (found.length === 0 && specPortsAt(port).length === 0) {
      found = entriesAt({ ...port, PublishedPort: 0 });
    }
    return found.length > 0 ? [...new Set(found.map(({ address }) => address))] : undefined;
  };
}

export const hasPortAddresses = (task: TaskSpec | undefined): boolean =>
  entryTexts(task).length > 0;

/** The entry of {@link PORTS_LABEL} that binds `port` to `address`. */
export const portEntry = (address: string, port: PortConfig): string =>
  `${hostText(address)}:${mappingText(port)}`;

/** The address as it is written before a port. */
export const hostText = (address: string): string =>
  address.includes(":") ? `[${address}]` : address;

export const entriesOf = (task: TaskSpec | undefined): Entry[] =>
  entryTexts(task).flatMap((text) => parseEntry(text) ?? []);

export function entryTexts(task: TaskSpec | undefined): string[] {
  return (ownLabel(task?.ContainerSpec?.Labels, PORTS_LABEL) ?? "").split(/[\s,]+/).filter(Boolean);
}

/** Undefined if the entry is invalid. A published port that is left out becomes 0. */
export function parseEntry(text: string): Entry | undefined {
  const match = ENTRY.exec(text);
  if (!match) return undefined;
  const [, ipv6, ipv4 = "", published, lastPublished, target, lastTarget, Protocol = "tcp"] = match;
  const address = canonicalAddress(ipv6 ?? ipv4);
  if (address === undefined || isWildcard(address)) return undefined;
  const Count = rangeLength(target!, lastTarget);
  if (Count < 1) return undefined;
  if (published !== undefined && rangeLength(published, lastPublished) !== Count) return undefined;
  const port = { PublishedPort: Number(published ?? 0), TargetPort: Number(target), Protocol };
  return { address, port: Count > 1 ? { ...port, Count } : port };
}

const rangeLength = (first: string, last = first): number => Number(last) - Number(first) + 1;

/**
 * Returns a function that finds the entries that cover a port. Given a range, it looks up the
 * range's first port.
 */
export function portFinder<P extends PortConfig>(entries: readonly P[]): (port: PortConfig) => P[] {
  const singles = Map.groupBy(entries.filter(({ Count }) => !Count), mappingKey);
  const ranges = entries.filter(({ Count }) => Count);
  return (port) => {
    const exact = singles.size > 0 ? singles.get(mappingKey(port)) : undefined;
    return [...exact ?? [], ...ranges.filter((range) => rangeContains(range, port))];
  };
}

export const mappingKey = ({ PublishedPort, TargetPort, Protocol }: PortConfig): string =>
  `${PublishedPort || ""}:${TargetPort}/${Protocol || "tcp"}`;

/** Whether a range maps the same published port to the same target as `port` does. */
function rangeContains(range: PortConfig, port: PortConfig): boolean {
  return inSpan(port.TargetPort ?? 0, range.TargetPort ?? 0, range.Count) &&
    publishedOffset(range) === publishedOffset(port) &&
    (range.Protocol || "tcp") === (port.Protocol || "tcp");
}

const publishedOffset = ({ PublishedPort, TargetPort = 0 }: PortConfig): number | undefined =>
  PublishedPort ? PublishedPort - TargetPort : undefined;

export const isLoopback = (address: string): boolean =>
  address === "::1" || address.startsWith("127.");

export const isWildcard = (address: string): boolean => address === "0.0.0.0" || address === "::";
