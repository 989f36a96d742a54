import { FleetError } from "../../base/errors.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import { encryptedPort } from "../../model/networks/network.ts";
import { FREE_PORTS, withFreePorts } from "../../model/ports/free_ports.ts";
import { type Endpoint, ingressPorts, type Service } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { dashboardOf } from "../../model/cluster/dashboard.ts";
import {
  hasPort,
  hasRanges,
  inRanges,
  MANY_PORTS,
  MIN_RANGE,
  portCount,
  withPorts,
} from "../../model/ports/port_ranges.ts";
import { sharedPorts } from "../../model/ports/port_clashes.ts";
import { SOURCE_LABEL } from "../../model/ports/port_source.ts";
import { REGISTRY_PORT } from "../../model/images/cluster_image.ts";

/**
 * Builds the service's endpoint. An ingress port without a published number in the spec keeps its
 * previous number, if that is still free. Otherwise it gets the first free number.
 * @throws FleetError invalid for ports that the cluster itself uses, unavailable when no port is
 * free
 */
export function endpointWithPorts(view: View, spec: ServiceSpec, before?: Service): Endpoint {
  refuseOwnPorts(view, spec, before?.Spec);
  refuseManyPorts(spec, before?.Spec);
  const endpoint = withFreePorts(view, spec, before);
  for (const { TargetPort, PublishedPort, PublishMode } of endpoint.Ports ?? []) {
    if (PublishedPort || PublishMode === "host") continue;
    throw new FleetError(
      "unavailable",
      `no port from ${FREE_PORTS.first} to ${FREE_PORTS.last} is free for target port ${TargetPort}; name one with published=`,
    );
  }
  return endpoint;
}

/**
 * Checks that no other service publishes the same port. Two services may share a port at different
 * addresses, or if both publish it in host mode, because their tasks can run on different nodes.
 * @throws FleetError invalid, naming the owner
 */
export function checkPublishedPorts(view: View, spec: ServiceSpec, id: string): void {
  const wanted = (spec.EndpointSpec?.Ports ?? []).filter((port) => port.PublishedPort);
  if (wanted.length === 0) return;
  const others = [...view.all("service")].filter(({ ID }) => ID !== id);
  for (const { number, other, taken, apartBy } of sharedPorts(spec, others)) {
    if (apartBy) continue;
    const kind = taken.PublishMode === "host" ? "a host-published" : "an ingress";
    throw new FleetError(
      "invalid",
      `port '${number}' is already in use by service '${other.Spec.Name}' (${other.ID}) as ${kind} port`,
    );
  }
}

/** The spec as it is stored: with ranges. */
export function withStoredPorts(spec: ServiceSpec): ServiceSpec {
  const { Ports = [] } = spec.EndpointSpec ?? {};
  if (Ports.length < MIN_RANGE && !hasRanges(Ports)) return spec;
  // `validateServiceSpec` refuses an empty range.
  if (Ports.some(({ Count }) => Count === 0)) return spec;
  return withPorts(spec, inRanges);
}

/**
 * Refuses more ports than a node can carry one by one. A service keeps the ports that it has.
 * @throws FleetError invalid
 */
function refuseManyPorts(spec: ServiceSpec, before: ServiceSpec = {}): void {
  const onHost = ({ EndpointSpec }: ServiceSpec): number =>
    portCount(EndpointSpec?.Ports?.filter(({ PublishMode }) => PublishMode === "host"));
  if (onHost(spec) > Math.max(MANY_PORTS, onHost(before))) {
    throw new FleetError(
      "invalid",
      `service ${spec.Name} has more than ${MANY_PORTS} ports with mode=host, and the engine starts a process for each: publish them without a mode and set the label ${SOURCE_LABEL}=node-local, or use the network host`,
    );
  }
}

/**
 * Refuses to publish ports that the cluster itself uses, because the routing mesh or a container
 * would take them over. The port that managers listen on is refused only in ingress mode, not in
 * host mode.
 * @throws FleetError invalid
 */
function refuseOwnPorts(view: View, spec: ServiceSpec, before: ServiceSpec = {}): void {
  refuseDataPath(view, spec);
  const [has, had] = [spec, before].map((one) =>
    hasPort(one.EndpointSpec?.Ports, "tcp", REGISTRY_PORT)
  );
  if (has && !had) {
    throw new FleetError(
      "invalid",
      `port '${REGISTRY_PORT}' is that of the cluster's images; publish another one`,
    );
  }
  const dashboard = dashboardOf(view)?.Port;
  if (dashboard && hasPort(spec.EndpointSpec?.Ports, "tcp", dashboard)) {
    throw new FleetError(
      "invalid",
      `port '${dashboard}' is the dashboard's; publish another one, or move the dashboard with fleet ui enable --port`,
    );
  }
  if (ingressPorts(spec).length === 0) return;
  const own = new Set<number>();
  for (const { ManagerAddr } of view.all("node")) {
    const port = Number(ManagerAddr?.split(":").at(-1));
    if (port) own.add(port);
  }
  const port = [...own].find((port) => hasPort(ingressPorts(spec), "tcp", port));
  if (port === undefined) return;
  throw new FleetError("invalid", `port '${port}' is the managers' own; publish another one`);
}

/**
 * Refuses to publish the UDP ports that carry overlay traffic between nodes. This applies in host
 * mode too, because the node's engine would bind the port before the kernel's VXLAN device could.
 * @throws FleetError invalid
 */
function refuseDataPath(view: View, spec: ServiceSpec): void {
  const dataPath = clusterOf(view)?.DataPathPort || CLUSTER_DEFAULTS.dataPathPort;
  const between = `between the nodes (the cluster's data path port is ${dataPath})`;
  const own = [
    [clusterOf(view)?.Tunnel?.Port, "WireGuard's between the nodes"],
    [dataPath, `the networks' ${between}`],
    [encryptedPort(dataPath), `the encrypted networks' ${between}`],
  ] as const;
  for (const [port, whose] of own) {
    if (!port || !hasPort(spec.EndpointSpec?.Ports, "udp", port)) continue;
    throw new FleetError("invalid", `port '${port}/udp' is ${whose}; publish another one`);
  }
}
