/** The published ports that a node must keep some clients away from. */
import type { Assignment, PortLimit } from "../../model/calls/session.ts";
import type { Node } from "../../model/nodes/node.ts";
import { type ExposedService, exposureOn } from "../../model/ports/exposure.ts";
import { portAddresses } from "../../model/ports/port_addresses.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";
import type { Service } from "../../model/services/service.ts";
import type { PortConfig } from "../../model/services/service_spec.ts";
import type { Task } from "../../model/tasks/task.ts";
import { isOnNode } from "../../model/tasks/task_transitions.ts";
import type { View } from "../../model/view.ts";
import { carriedBlocks } from "../../model/ports/guarding_nodes.ts";
import { DASHBOARD_APP, dashboardOf } from "../../model/cluster/dashboard.ts";

/** The limits of the service's ports in the mesh; undefined if there are none. */
export function serviceLimits(view: View, service: Service, node: Node): Assignment | undefined {
  const ports = servedPorts(service).filter(({ PublishMode }) => PublishMode !== "host");
  return assignmentOf(service.ID, [
    ...closedPorts(view, service, ports, node),
    ...ports.flatMap((port) => blockedPort(view, service, port, node) ?? []),
  ]);
}

/** The ports that the engine publishes for a task. They can differ from its service's by now. */
export const portsOfTask = ({ EndpointSpec, Publishing }: Task): PortConfig[] => [
  ...EndpointSpec?.Ports?.filter(({ PublishMode }) => PublishMode === "host") ?? [],
  ...Publishing?.Ports ?? [],
];

/** The limits of the {@link portsOfTask} on the task's own node; undefined if there are none. */
export function taskLimits(view: View, task: Task, node: Node): Assignment | undefined {
  const ports = portsOfTask(task);
  if (ports.length === 0 || !isOnNode(task.Status.State)) return undefined;
  const ID = task.ServiceID ?? "";
  const { Labels = {} } = view.get("service", ID)?.Spec ?? task.ServiceAnnotations ?? {};
  const Spec = { Labels, TaskTemplate: task.Spec, EndpointSpec: task.EndpointSpec ?? {} };
  return assignmentOf(task.ID, closedPorts(view, { ID, Spec }, ports, node));
}

/** A rented server that becomes a manager does not offer the dashboard's login to the internet. */
export function dashboardLimits(view: View, node: Node): Assignment | undefined {
  const PublishedPort = dashboardOf(view)?.Port;
  if (!PublishedPort || node.Role !== "manager") return undefined;
  const closed = closedPorts(view, DASHBOARD_APP, [{ PublishedPort }], node);
  return assignmentOf(DASHBOARD_APP.ID, closed.map((limit) => ({ ...limit, isAgents: true })));
}

const assignmentOf = (id: string, ports: readonly PortLimit[]): Assignment | undefined =>
  ports.length > 0 ? { kind: "limits", id, ports } : undefined;

/** A port that names its addresses is never closed, because the owner has opened it there. */
function closedPorts(
  view: View,
  service: ExposedService,
  ports: readonly PortConfig[],
  node: Node,
): PortLimit[] {
  if (ports.length === 0) return [];
  const exposure = exposureOn(view, service, node);
  if (exposure === "open") return [];
  const closed = exposure === "closed" ? "all" : "ipv4";
  const addressesOf = portAddresses(service.Spec);
  return ports.filter((port) => port.PublishedPort && !addressesOf(port))
    .map((port) => ({ ...spanOf(port), closed }));
}

function blockedPort(
  view: View,
  service: ExposedService,
  port: PortConfig,
  node: Node,
): PortLimit | undefined {
  const blocked = carriedBlocks(view, service, port, node).flatMap(({ clients }) => clients);
  if (blocked.length === 0) return undefined;
  const addresses = portAddresses(service.Spec)(port);
  return { ...spanOf(port), blocked, ...(addresses && { addresses }) };
}

const spanOf = ({ Protocol, PublishedPort = 0, Count }: PortConfig): PortLimit => ({
  protocol: (Protocol || "tcp") as PortLimit["protocol"],
  published: PublishedPort,
  ...(Count ? { count: Count } : {}),
});
