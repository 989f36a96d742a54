/** Whether the domains and published ports of a running service lead to it, by the nodes' reports. */
import { inRange } from "../../base/address_range.ts";
import { domainName } from "../../model/domains/domain.ts";
import { subnetOf } from "../../model/networks/network.ts";
import { MAX_OWN_ADDRESSES, type Node } from "../../model/nodes/node.ts";
import type { StoredFeature } from "../../model/objects.ts";
import { hasPortAddresses, isLoopback, portAddresses } from "../../model/ports/port_addresses.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import { START_MS } from "../../model/problem.ts";
import type { Service } from "../../model/services/service.ts";
import type { View } from "../../model/view.ts";
import type { Ruling } from "./ruling.ts";

/** Until a program has run for this long, the reports may be from before its start. */
const REPORTED_MS = 15_000;

export interface AddressFeature extends StoredFeature {
  /** Whether the feature gives this address to a node, although the node does not report it. */
  hasAddress?(view: View, address: string): boolean;
}

interface Run {
  readonly startedMs: number;
  readonly nowMs: number;
}

/** Undefined unless a port or a domain is known not to lead to the program. */
export function closedEntrance(view: View, service: Service, run: Run): Ruling | undefined {
  const [fault] = [...addressFaults(view, service), ...domainFaults(service)]
    .sort((a, b) => a.graceMs - b.graceMs);
  if (!fault) return undefined;
  const changesAtMs = run.startedMs + fault.graceMs;
  if (run.nowMs < changesAtMs) {
    return { answer: "starts", state: "opening", why: fault.why, changesAtMs };
  }
  return { answer: "fails", state: "unreachable", why: fault.why, isDefinite: true };
}

interface Fault {
  readonly why: string;
  /** For how long after the program's start this is no failure. */
  readonly graceMs: number;
}

/** A safe update probes the domains itself, and compares them with the old version. */
function domainFaults({ Domains = [], SeenPorts = {}, Hold }: Service): Fault[] {
  if (Hold) return [];
  const { Closed = [], Listening = [] } = SeenPorts;
  return Domains.filter(({ To, Port }) => To === undefined && Closed.includes(Port)).map(
    (domain) => {
      const name = domainName(domain);
      const socket = Listening.find((one) => one.endsWith(`:${domain.Port}`));
      if (socket) {
        return { why: `listens on ${socket}, which ${name} cannot reach`, graceMs: REPORTED_MS };
      }
      return {
        why: `does not listen on port ${domain.Port}, to which ${name} leads`,
        graceMs: START_MS,
      };
    },
  );
}

function addressFaults(view: View, service: Service): Fault[] {
  const why = homelessPort(view, service);
  return why ? [{ why, graceMs: REPORTED_MS }] : [];
}

/** Words on the first port that is published only at addresses that no machine has. */
export function homelessPort(view: View, service: Service): string | undefined {
  if (!hasPortAddresses(service.Spec.TaskTemplate)) return undefined;
  const addressesOf = portAddresses(service.Spec);
  for (const port of servedPorts(service)) {
    const addresses = addressesOf(port);
    if (!addresses || addresses.some((address) => mayExist(view, address))) continue;
    return `publishes port ${port.PublishedPort} at ${addresses[0]}, which no machine has`;
  }
  return undefined;
}

function mayExist(view: View, address: string): boolean {
  // Nodes report no IPv6 addresses.
  if (isLoopback(address) || address.includes(":")) return true;
  // Nor do they report the gateways of the cluster's networks.
  if ([...view.all("network")].some((network) => inRange(address, subnetOf(network)))) return true;
  const features: readonly AddressFeature[] = view.features;
  return features.some((feature) => feature.hasAddress?.(view, address)) ||
    [...view.all("node")].some((node) => mayHave(node, address));
}

function mayHave({ Description, Tunnel }: Node, address: string): boolean {
  const { OwnAddrs, EngineBridges = [] } = Description?.Overlay ?? {};
  const isListComplete = OwnAddrs !== undefined && OwnAddrs.length < MAX_OWN_ADDRESSES;
  if (!isListComplete || OwnAddrs.includes(address)) return true;
  // The list leaves out the tunnel, and the gateways of the engine's networks.
  if (address === Tunnel?.Addr) return true;
  return EngineBridges.flatMap(({ Subnets }) => Subnets)
    .some(({ Subnet }) => Subnet !== undefined && inRange(address, Subnet));
}
