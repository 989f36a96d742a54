/** Writes published ports for lists and tables, such as `127.0.0.1:8080->80/tcp`. */
import type { PortConfig, ServiceSpec } from "../services/service_spec.ts";
import { eachPort, inRanges, mappingText } from "./port_ranges.ts";
import { hasPortAddresses, hostText, portAddresses } from "./port_addresses.ts";

/** The ports as `*:8080->80/tcp`, with one text for each range of at least `least` ports. */
export function portTexts(
  ports: readonly PortConfig[] = [],
  spec?: ServiceSpec,
  least?: number,
): string[] {
  const hostOf = portHosts(spec);
  return portRanges(ports, spec, least).map((port) => `${hostOf(port)}:${mappingText(port, "->")}`);
}

/** Joins consecutive ports with the same addresses into ranges of at least `least` ports. */
export function portRanges(
  ports: readonly PortConfig[] = [],
  spec?: ServiceSpec,
  least?: number,
): readonly PortConfig[] {
  const singles = hasPortAddresses(spec?.TaskTemplate) ? eachPort(ports) : ports;
  return inRanges(singles, least, portHosts(spec));
}

/** Returns a look-up for the text before a port in lists: `*`, or its addresses. */
export function portHosts(spec: ServiceSpec = {}): (port: PortConfig) => string {
  const addressesOf = portAddresses(spec);
  return (port) => addressesOf(port)?.map(hostText).join("+") ?? "*";
}
