/** The services that an address follows, because their ports answer only where their tasks run. */
import { compareText } from "@/src/base/compare_text.ts";
import { portAddresses } from "@/src/model/ports/port_addresses.ts";
import { isLocalPort } from "@/src/model/ports/port_source.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { hasLocalMesh } from "@/src/model/ports/node_mesh.ts";

/** A fitness is one byte. */
export const MAX_FOLLOWED = 100;

export const localPorts = (service: Service): PortConfig[] =>
  servedPorts(service).filter((port) => port.PublishedPort && isLocalPort(service.Spec, port));

/**
 * If services publish such ports at this very address, it follows only them. Two addresses can so
 * follow two services to different nodes.
 * @param holder with `fleet.mesh=local`, the services of the mesh count too, after the others
 */
export function followedBy(view: View, address: string, holder?: Node): Service[] {
  const proxy = clusterOf(view)?.Web?.ServiceID;
  const named: Service[] = [];
  const others: Service[] = [];
  for (const service of view.all("service")) {
    const ports = service.ID === proxy ? [] : localPorts(service);
    if (ports.length === 0) continue;
    const bound = ports.map(portAddresses(service.Spec));
    if (bound.some((addresses) => addresses?.includes(address))) named.push(service);
    else if (bound.includes(undefined)) others.push(service);
  }
  const meshed = [...hasLocalMesh(holder) ? view.all("service") : []].filter((service) =>
    servedPorts(service).filter((port) => !isLocalPort(service.Spec, port))
      .map(portAddresses(service.Spec)).some((addresses) => addresses?.includes(address) ?? true)
  );
  const all = [named.length > 0 ? named : others, meshed]
    .flatMap((some) => some.sort((a, b) => compareText(a.ID, b.ID)));
  return [...new Set(all)].slice(0, MAX_FOLLOWED);
}
