import { FleetError } from "../../base/errors.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster.ts";
import { encryptedPort } from "../../model/network.ts";
import { FREE_PORTS, portKey, withFreePorts } from "../../model/free_ports.ts";
import { ingressPorts } from "../../model/service.ts";
import type { Endpoint, Service } from "../../model/service.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { clusterOf } from "../../model/view.ts";
import type { View } from "../../model/view.ts";
import { dashboardOf } from "../../model/dashboard.ts";

/**
 * Builds the service's endpoint. An ingress port without a published number in the spec keeps its
 * previous number, if that is still free. Otherwise it gets the first free number.
 * @throws FleetError invalid for ports that the cluster itself uses, unavailable when no port is
 * free
 */
export function endpointWithPorts(view: View, spec: ServiceSpec, before?: Service): Endpoint {
  refuseOwnPorts(view, spec);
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
 * Checks that no other service publishes the same port. Two services may share a port only if both
 * publish it in host mode, because their tasks can run on different nodes.
 * @throws FleetError invalid, naming the owner
 */
export function checkPublishedPorts(view: View, spec: ServiceSpec, id: string): void {
  const wanted = (spec.EndpointSpec?.Ports ?? []).filter((port) => port.PublishedPort);
  if (wanted.length === 0) return;
  for (const other of view.all("service")) {
    if (other.ID === id) continue;
    // Unlike the spec, the endpoint also contains the ports that fleet chose.
    for (const taken of other.Endpoint?.Ports ?? other.Spec.EndpointSpec?.Ports ?? []) {
      const port = wanted.find((port) => portKey(port) === portKey(taken));
      if (!port || (port.PublishMode === "host" && taken.PublishMode === "host")) continue;
      throw new FleetError(
        "invalid",
        `port '${port.PublishedPort}' is already in use by service '${other.Spec.Name}' (${other.ID}) as ${
          taken.PublishMode === "host" ? "a host-published" : "an ingress"
        } port`,
      );
    }
  }
}

/**
 * Refuses to publish ports that the cluster itself uses, because the routing mesh or a container
 * would take them over. The port that managers listen on is refused only in ingress mode, not in
 * host mode.
 * @throws FleetError invalid
 */
function refuseOwnPorts(view: View, spec: ServiceSpec): void {
  refuseDataPath(view, spec);
  const dashboard = dashboardOf(view)?.Port;
  if (dashboard && publishesTcp(spec.EndpointSpec?.Ports, dashboard)) {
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
  for (const { PublishedPort, Protocol } of ingressPorts(spec)) {
    if (!PublishedPort || (Protocol ?? "tcp") !== "tcp" || !own.has(PublishedPort)) continue;
    throw new FleetError(
      "invalid",
      `port '${PublishedPort}' is the managers' own; publish another one`,
    );
  }
}

/**
 * Refuses to publish the UDP ports that carry overlay traffic between nodes. This applies in host
 * mode too, because the node's engine would bind the port before the kernel's VXLAN device could.
 * @throws FleetError invalid
 */
function refuseDataPath(view: View, spec: ServiceSpec): void {
  const dataPath = clusterOf(view)?.DataPathPort || CLUSTER_DEFAULTS.dataPathPort;
  for (const { PublishedPort, Protocol } of spec.EndpointSpec?.Ports ?? []) {
    if (Protocol !== "udp") continue;
    if (PublishedPort && PublishedPort === clusterOf(view)?.Tunnel?.Port) {
      throw new FleetError(
        "invalid",
        `port '${PublishedPort}/udp' is WireGuard's between the nodes; publish another one`,
      );
    }
    if (PublishedPort !== dataPath && PublishedPort !== encryptedPort(dataPath)) continue;
    const whose = PublishedPort === dataPath ? "the networks'" : "the encrypted networks'";
    throw new FleetError(
      "invalid",
      `port '${PublishedPort}/udp' is ${whose} between the nodes (the cluster's data path port is ${dataPath}); publish another one`,
    );
  }
}

export const publishesTcp = (ports: Endpoint["Ports"], port: number): boolean =>
  (ports ?? []).some(({ PublishedPort, Protocol = "tcp" }) =>
    Protocol === "tcp" && PublishedPort === port
  );
