/**
 * The plain container that floating addresses prefer. Its ports answer on every node, but it sees
 * its visitors' addresses only if they connect to its own node.
 */
import { compareText } from "@/src/base/compare_text.ts";
import { isPlain } from "@/src/model/containers/plain.ts";
import { portAddresses } from "@/src/model/ports/port_addresses.ts";
import { isLocalPort } from "@/src/model/ports/port_source.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";

/** The ports of a proxy, the more important one first. */
const WEB_PORTS: readonly number[] = [443, 80];

export const isWebPort = ({ PublishedPort = 0, Protocol }: PortConfig): boolean =>
  (Protocol || "tcp") === "tcp" && WEB_PORTS.includes(PublishedPort);

/** Orders ports: 443, then 80, then the others by their number. */
export function portRank(port: PortConfig): number {
  const { PublishedPort = 0 } = port;
  return isWebPort(port) ? WEB_PORTS.indexOf(PublishedPort) - WEB_PORTS.length : PublishedPort;
}

/** The ports that the engine publishes at all addresses of a plain container's node. */
export function plainPorts(service: Service): PortConfig[] {
  const { Spec } = service;
  if (!isPlain(Spec) || isOneOff(Spec)) return [];
  const addressesOf = portAddresses(Spec);
  return servedPorts(service).filter((port) =>
    port.PublishedPort && !port.Count && port.Protocol !== "sctp" && !addressesOf(port) &&
    !isLocalPort(Spec, port)
  );
}

/**
 * The service with the first plain port. It is a single one, and depends on no task, so that no
 * other node gets fitter while its container restarts. A stopped proxy keeps its place too.
 */
export function preferredService(view: View): Service | undefined {
  const candidates = [...view.all("service")].flatMap((service) =>
    plainPorts(service)
      .filter((port) => isWebPort(port) || !isStopped(service.Spec))
      .map((port) => ({ service, rank: portRank(port) }))
  );
  candidates.sort((a, b) => a.rank - b.rank || compareText(a.service.ID, b.service.ID));
  return candidates[0]?.service;
}
