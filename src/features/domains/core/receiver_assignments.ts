/** Tells every node what its receiver needs, and which receivers its proxy can trust. */
import { compareText } from "@/src/base/compare_text.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { Assignment, ReceiverAssignment, ReceiverNode } from "@/src/model/calls/session.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { mayUseClear } from "@/src/model/networks/clear_paths.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import { type Applied, clusterOf, type View } from "@/src/model/view.ts";

/** All sessions share the assignment for the Raft index `index`. */
const cache = new WeakMap<View, { readonly index: number; readonly item: Assignment }>();

export function addReceiver(set: Map<string, Assignment>, view: View): void {
  const proxy = proxyOf(view);
  if (!proxy) return;
  if (cache.get(view)?.index !== view.index) {
    const item: Assignment = { kind: "receiver", id: "", receiver: receiverOf(view, proxy) };
    cache.set(view, { index: view.index, item });
  }
  set.set("receiver/", cache.get(view)!.item);
}

function receiverOf(view: View, proxy: Service): ReceiverAssignment {
  const services = [...view.all("service")].sort((a, b) => compareText(a.ID, b.ID));
  const nodes = [...view.all("node")].sort((a, b) => compareText(a.ID, b.ID));
  return {
    ...imageOf(proxy),
    ports: services.flatMap(portsOf),
    nodes: nodes.map((node) => receiverNode(view, node)),
  };
}

function imageOf({ Spec }: Service): Pick<ReceiverAssignment, "image" | "auth"> {
  const { Image: image = "", PullOptions } = Spec.TaskTemplate?.ContainerSpec ?? {};
  return PullOptions?.RegistryAuth ? { image, auth: PullOptions.RegistryAuth } : { image };
}

/** The ports that proxies reach through a receiver. Tasks that speak HTTPS need none. */
export function portsOf(service: Service | undefined): ReceiverAssignment["ports"] {
  const ports = (service?.Domains ?? [])
    .filter(({ To, Scheme }) => To === undefined && Scheme !== "https")
    .map(({ Port }) => Port);
  return [...new Set(ports)].map((port) => ({ serviceId: service!.ID, port }));
}

function receiverNode(view: View, node: Node): ReceiverNode {
  const certificate = node.Description?.Receiver?.Certificate;
  return {
    nodeId: node.ID,
    ...(certificate ? { certificate } : {}),
    ...(mayUseClear(view, node) ? { mayUseClear: true } : {}),
  };
}

/** All nodes, if the change affects the receivers' assignment. */
export function receiverReach(view: View, change: Applied): string[] {
  return changesReceivers(view, change) ? [...view.all("node")].map(({ ID }) => ID) : [];
}

function changesReceivers(view: View, change: Applied): boolean {
  const proxyId = clusterOf(view)?.Web?.ServiceID;
  if (change.table === "cluster") {
    const { object, previous } = change;
    return object.Web?.ServiceID !== previous?.Web?.ServiceID ||
      (proxyId !== undefined && object.MigratingFrom !== previous?.MigratingFrom);
  }
  if (proxyId === undefined) return false;
  if (change.table === "node") {
    const { object, previous } = change;
    if (!previous) return true;
    return !isSameJson(receiverNode(view, object), receiverNode(view, previous));
  }
  if (change.table !== "service") return false;
  const { object, previous } = change;
  if (!isSameJson(portsOf(object), portsOf(previous))) return true;
  return object.ID === proxyId && (!previous || !isSameJson(imageOf(object), imageOf(previous)));
}
