/**
 * Tells nodes which app a safe update has closed, so that they keep other containers on its networks
 * away from it. The routing mesh's network is left out, because its ports and domains close anyway.
 */
import type { Assignment, ClosedApp } from "@/src/model/calls/session.ts";
import { isOnHostNetwork } from "@/src/model/domains/service_domains.ts";
import { isOverlay, type Network, withoutLength } from "@/src/model/networks/network.ts";
import { isExternal } from "@/src/model/networks/node_networks.ts";
import { isClosed, type Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { servicesOnNetwork } from "@/src/model/relations.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { servicesOf } from "./records.ts";
import { updatesUnderWay } from "../model/update.ts";

export function assignClosedApps(
  set: Map<string, Assignment>,
  view: View,
  _tasks: readonly Task[],
  nodeId: string,
): void {
  for (const { Stack: stack } of updatesUnderWay(view)) {
    const services = servicesOf(view, stack);
    if (!services.some(isClosed) || !nodesAround(view, services).includes(nodeId)) continue;
    set.set(`closed/${stack}`, {
      kind: "closed",
      id: stack,
      app: closedApp(view, services, nodeId),
    });
  }
}

/** The nodes whose assignment a change can affect. */
export function nodesOfClosedApps(view: View, change: Applied): string[] {
  const changed = changedServices(view, change);
  if (!changed.some(isClosed)) return [];
  const others = sorted(changed.map(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? "")).flatMap((
    stack,
  ) => servicesOf(view, stack));
  return nodesAround(view, [...changed, ...others]);
}

function changedServices(view: View, { table, object, previous }: Applied): Service[] {
  if (table === "service") return previous ? [object, previous] : [object];
  if (table === "task") return [view.get("service", object.ServiceID ?? "") ?? []].flat();
  // The beginning and the end of a job change the holds of its services.
  return table === "network" ? [...servicesOnNetwork(view, object.ID)] : [];
}

/** The nodes of the services' tasks, and all other nodes on their networks. */
export function nodesAround(view: View, services: readonly Service[]): string[] {
  const ofTasks = liveTasks(view, services).flatMap(({ NodeID }) => NodeID ?? []);
  const ofNetworks = networksOf(view, services).flatMap(({ Spec, Gateways = {} }) =>
    isExternal(Spec) ? Spec.Driver?.Options?.["node"] ?? [] : Object.keys(Gateways)
  );
  return [...new Set([...ofTasks, ...ofNetworks])];
}

function closedApp(view: View, services: readonly Service[], nodeId: string): ClosedApp {
  const networks = networksOf(view, services);
  const overlays = networks.filter(isOverlay);
  const isOnOverlay = ({ NetworkID }: { NetworkID?: string }) =>
    overlays.some(({ ID }) => ID === NetworkID);
  const ofTasks = liveTasks(view, services)
    .flatMap(({ NetworksAttachments = [] }) => NetworksAttachments.filter(isOnOverlay))
    .flatMap(({ Addresses = [], Address6 }) => Addresses.concat(Address6 ?? []));
  const ofServices = services.flatMap(({ Endpoint }) => Endpoint?.VirtualIPs ?? [])
    .filter(isOnOverlay).flatMap(({ Addr }) => Addr ?? []);
  return {
    addresses: sorted([...ofTasks, ...ofServices].map(withoutLength)),
    gateways: sorted(overlays.flatMap(({ Gateways = {} }) => Object.values(Gateways))),
    localNetworks: sorted(networks.flatMap((network) => localName(network, nodeId) ?? [])),
    admitsHost: services.some(({ Spec }) => usesHost(view, Spec)),
  };
}

/**
 * Whether the service's connections look like those of the node's programs. The engine's own
 * program relays some connections to a port with `mode=host`. The update's plan names both cases.
 */
const usesHost = (view: View, spec: ServiceSpec): boolean =>
  isOnHostNetwork(view, spec) ||
  (spec.EndpointSpec?.Ports ?? []).some(({ PublishMode }) => PublishMode === "host");

/** The name of the node's own bridge that a network stands for, if it does. */
function localName({ Spec }: Network, nodeId: string): string | undefined {
  if (Spec.Name === "bridge") return Spec.Name;
  const { name, node } = Spec.Driver?.Options ?? {};
  return isExternal(Spec) && node === nodeId ? name : undefined;
}

const sorted = (texts: readonly string[]): string[] => [...new Set(texts)].sort();

const liveTasks = (view: View, services: readonly Service[]): Task[] =>
  services.flatMap(({ ID }) => [...view.tasksOfService(ID)])
    .filter(({ Status }) => !isTerminal(Status.State));

function networksOf(view: View, services: readonly Service[]): Network[] {
  const uses = services.flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? []);
  return sorted(uses.map(({ Target = "" }) => Target)).flatMap((id) =>
    view.get("network", id) ?? []
  );
}
