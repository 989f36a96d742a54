import type { Assignment, Assignments, PublishedPort } from "../../model/calls/session.ts";

/** A container port that a service declares by a domain or by publishing it. */
export interface DeclaredPort extends Pick<PublishedPort, "protocol" | "target" | "count"> {
  readonly serviceId: string;
}

/** Ports by the kind and id of the assignment that declares them. */
export type DeclaredPorts = ReadonlyMap<string, readonly DeclaredPort[]>;

/**
 * Follows the ports that programs of this node connect to, apart from those of the mesh: HAProxy to
 * the ports of domains, and the engine's own proxy to ports in host mode. Returns `before` itself
 * if an incremental update changes none.
 */
export function applyToDeclared(
  before: DeclaredPorts | undefined,
  { kind, update, remove }: Assignments,
): DeclaredPorts | undefined {
  const start = kind === "complete" ? undefined : before;
  let next: Map<string, readonly DeclaredPort[]> | undefined;
  const set = (key: string, ports: readonly DeclaredPort[]) => {
    if (JSON.stringify((next ?? start)?.get(key) ?? []) === JSON.stringify(ports)) return;
    next ??= new Map(start);
    if (ports.length > 0) next.set(key, ports);
    else next.delete(key);
  };
  for (const item of update) set(`${item.kind}/${item.id}`, portsOf(item));
  for (const item of remove) set(`${item.kind}/${item.id}`, []);
  return next ?? start;
}

/** Whether the node's proxy serves a domain. */
export const hasProxy = (declared: DeclaredPorts | undefined): boolean =>
  declared?.keys().some((key) => key.startsWith("web/")) ?? false;

/** Whether the node's proxy serves a domain of this service. */
export const isProxied = (declared: DeclaredPorts | undefined, id: string | undefined): boolean =>
  [...declared ?? []].some(([key, ports]) =>
    key.startsWith("web/") && ports.some(({ serviceId }) => serviceId === id)
  );

function portsOf(item: Assignment): DeclaredPort[] {
  if (item.kind === "web") {
    return item.web.sites.filter(({ To }) => To === undefined)
      .map(({ serviceId, Port }) => ({ serviceId, protocol: "tcp", target: Port }));
  }
  if (item.kind === "receiver") {
    return item.receiver.ports
      .map(({ serviceId, port }) => ({ serviceId, protocol: "tcp", target: port }));
  }
  if (item.kind !== "task") return [];
  const { ServiceID: serviceId = "", EndpointSpec } = item.task;
  return (EndpointSpec?.Ports ?? []).filter(({ PublishMode }) => PublishMode === "host")
    .map(({ Protocol, TargetPort: target = 0, Count }) => ({
      serviceId,
      protocol: (Protocol || "tcp") as DeclaredPort["protocol"],
      target,
      ...(Count ? { count: Count } : {}),
    }));
}
