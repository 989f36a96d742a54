/**
 * Finds out what has ports 80 and 443: fleet's proxy, a real Traefik, another service, or a program
 * on a node. fleet's proxy serves labels for Traefik only while it can have these ports.
 */
import type { Service } from "../services/service.ts";
import type { PortConfig, ServiceSpec } from "../services/service_spec.ts";
import { clusterOf, type View } from "../view.ts";
import { hasPort } from "../ports/port_ranges.ts";
import { type Node, nodeName } from "../nodes/node.ts";

/** The HTTP and HTTPS ports, on which the proxy listens. */
export const WEB_PORTS: readonly number[] = [80, 443];

/** The effect of starting the proxy, in the words of messages. */
export const OPENS_WEB = "opens ports 80 and 443 on every node";

/**
 * Says why fleet's proxy does not serve this spec's Traefik labels, such as that something else has
 * port 80 or 443. Undefined if it does serve them. An empty text means that it does not, and that
 * the user needs no remark: a Traefik of the cluster serves them.
 */
export function traefikObstacle(view: View, spec: ServiceSpec, id: string): string | undefined {
  const proxy = proxyOf(view)?.ID;
  // The stored version of the service that is being changed still has the old ports.
  const others = [...view.all("service")].filter(({ ID }) => ID !== proxy && ID !== id);
  if (isTraefik(spec) || others.some(({ Spec }) => isTraefik(Spec))) return "";
  const publisher = publishesWeb(spec.EndpointSpec?.Ports)
    ? spec
    : others.find(({ Endpoint }) => publishesWeb(Endpoint?.Ports))?.Spec;
  if (publisher) return `service ${publisher.Name} has port 80 or 443`;
  const node = [...view.all("node")].find(({ Description, Status }) =>
    Description?.WebPortUser !== undefined && Status.State !== "down"
  );
  if (node && proxy === undefined) {
    const taken = webPortsTaken(node);
    return `${taken}; once it is removed, "fleet service update ${spec.Name}" lets fleet's proxy take over`;
  }
  return undefined;
}

/**
 * Whether an update turns a service into a Traefik service, or makes it publish port 80 or 443.
 * After such an update, fleet's proxy no longer serves domains from Traefik labels.
 */
export const replacesProxy = (spec: ServiceSpec, before: ServiceSpec = {}): boolean =>
  (isTraefik(spec) && !isTraefik(before)) ||
  (publishesWeb(spec.EndpointSpec?.Ports) && !publishesWeb(before.EndpointSpec?.Ports));

/** Whether port 80 or 443 is published over TCP, the only protocol that the proxy uses. */
export const publishesWeb = (ports: readonly PortConfig[] = []): boolean =>
  WEB_PORTS.some((port) => hasPort(ports, "tcp", port));

/** The service that runs fleet's proxy, if it exists. */
export const proxyOf = (view: View): Service | undefined =>
  view.get("service", clusterOf(view)?.Web?.ServiceID ?? "");

/** Names the program or container that has port 80 or 443 on the node, for messages. */
export const webPortsTaken = (node: Node): string =>
  `${node.Description?.WebPortUser} on ${nodeName(node)} has port 80 or 443`;

const isTraefik = ({ TaskTemplate }: ServiceSpec): boolean =>
  /(^|\/)traefik([:@]|$)/.test(TaskTemplate?.ContainerSpec?.Image ?? "");
