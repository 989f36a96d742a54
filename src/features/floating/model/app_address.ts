/** The address at which people reach an app, for messages. */
import { lanAddressOf } from "@/src/model/networks/internet_addresses.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { hasLocalMesh } from "@/src/model/ports/node_mesh.ts";
import { portAddresses } from "@/src/model/ports/port_addresses.ts";
import { isLocalPort } from "@/src/model/ports/port_source.ts";
import { opensInBrowser, portUrl } from "@/src/model/ports/port_url.ts";
import { seesClientsElsewhere } from "@/src/model/ports/publishing.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { followedBy } from "./followed.ts";
import { floatingAddressFor, heldAddresses } from "./held.ts";
import { portRank, preferredService } from "./preferred.ts";
import { closedPlace, nodesRunning } from "@/src/model/ports/public_ports.ts";

/**
 * The first domain of an app's services. Without one, their first port: at a floating address if
 * one leads there, and otherwise at a node that answers, if possible that of its task.
 * Undefined if there is neither.
 */
export function appAddress(view: View, services: readonly Service[]): string | undefined {
  const domain = services.flatMap(({ Domains = [] }) => Domains).find(({ To }) => To === undefined);
  if (domain) return `${domain.Plain ? "http" : "https"}://${domain.Host}${domain.Path ?? ""}`;
  const ports = services.flatMap((service) =>
    servedPorts(service).filter(({ PublishedPort }) => PublishedPort)
      .map((port) => ({ service, port }))
  ).sort((a, b) => byUseToPeople(a.port, b.port));
  for (const { service, port } of ports) {
    const host = hostOf(view, service, port);
    if (host) return portUrl(host, port);
  }
  return undefined;
}

/** A web page comes before a lower port for DNS, SSH or a database. */
const byUseToPeople = (a: PortConfig, b: PortConfig): number =>
  Number(opensInBrowser(b)) - Number(opensInBrowser(a)) || portRank(a) - portRank(b);

function hostOf(view: View, service: Service, port: PortConfig): string | undefined {
  const bound = portAddresses(service.Spec)(port);
  if (bound) return bound[0];
  const running = nodesOf(view, service);
  const forwarding = isLocalPort(service.Spec, port)
    ? []
    : [...view.all("node")].filter((node) => !hasLocalMesh(node));
  const answering = [...running, ...forwarding.map(({ ID }) => ID)];
  const floating = floatingAddressFor(heldAddresses(view), { running, answering });
  if (floating || running.length === 0) return floating;
  const ready = forwarding.filter(({ Status }) => Status.State === "ready");
  for (const node of [...nodesRunning(view, service), ...ready]) {
    const address = lanAddressOf(node) ?? node.Status.Addr;
    if (address && !closedPlace(view, service, node)?.Addresses.includes(address)) return address;
  }
  return undefined;
}

/** The ids of the nodes on which the service should run now. */
const nodesOf = (view: View, service: Service): string[] =>
  nodesRunning(view, service).map(({ ID }) => ID);

/**
 * Tells how visitors reach the service `name` after its move to `target`. Undefined if the move
 * changes nothing for them. A router that points to a floating address must stay as it is, or it
 * would miss the next failover.
 * @param moving the names of all services that move
 */
export function visitorsAdvice(
  view: View,
  name: string,
  target: Node,
  moving: readonly string[],
): string | undefined {
  const service = view.byName("service", name);
  if (!service) return undefined;
  const machine = nodeName(target);
  const following = followingAddress(view, service, target, moving);
  if (following) {
    return `service ${name}: the floating address ${following} follows it to ${machine}`;
  }
  if (!seesClientsElsewhere(view, service, target)) return undefined;
  if (view.count("floating") > 0) {
    return `service ${name}: at a floating address, it sees the clients' addresses only while ${machine} holds that address`;
  }
  const address = target.Status.Addr ?? machine;
  return `service ${name}: point your router to ${address}, because other nodes hide the clients' addresses`;
}

function followingAddress(
  view: View,
  service: Service,
  target: Node,
  moving: readonly string[],
): string | undefined {
  if (service.ID !== preferredService(view)?.ID) return undefined;
  const staysAway = (other: Service): boolean =>
    !moving.includes(other.Spec.Name ?? "") && !nodesOf(view, other).includes(target.ID);
  return heldAddresses(view).find(({ Address, Holders, Standby }) =>
    [...Holders, ...Standby].some(({ ID }) => ID === target.ID) &&
    !followedBy(view, Address).some(staysAway)
  )?.Address;
}
