/** Chooses the addresses at which a published port is shown. */
import type { ListedFloating } from "@/src/features/floating/model/floating.ts";
import { floatingAddressFor } from "@/src/features/floating/model/held.ts";
import { lanAddressOf } from "@/src/model/networks/internet_addresses.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { portKey } from "@/src/model/ports/free_ports.ts";
import { hasLocalMesh } from "@/src/model/ports/node_mesh.ts";
import { isLoopback, portAddresses } from "@/src/model/ports/port_addresses.ts";
import { inRanges } from "@/src/model/ports/port_ranges.ts";
import { isLocalPort } from "@/src/model/ports/port_source.ts";
import { portUrl } from "@/src/model/ports/port_url.ts";
import type { ClosedPlace } from "@/src/model/ports/public_ports.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";

/** A service with its surroundings. */
export interface Published {
  readonly service: Pick<Service, "Spec" | "Endpoint">;
  readonly running: readonly Task[];
  /** The nodes that are ready. */
  readonly nodes: readonly Node[];
  /** The id of the node that the person talks to. */
  readonly ownId: string | undefined;
  readonly floating: readonly ListedFloating[];
  readonly closed: readonly ClosedPlace[];
}

interface PortPlace {
  readonly port: PortConfig;
  readonly place: string;
  /** False at an address that the file names, and that may be no node's. */
  readonly isKnown: boolean;
}

/** Where the ports of a service answer. */
export function portPlaces(published: Published): PortPlace[] {
  const { service, running, nodes } = published;
  const nodesOf = (tasks: readonly Task[]): Node[] =>
    nodes.filter(({ ID }) => tasks.some(({ NodeID }) => NodeID === ID));
  const withTask = nodesOf(running);
  const meshed = nodes.filter((node) => !hasLocalMesh(node) || withTask.includes(node));
  const ofService = servedPorts(service)
    .filter(({ PublishMode }) => PublishMode !== "host")
    .flatMap((port) =>
      isLocalPort(service.Spec, port)
        ? placesOf(published, port, withTask, Infinity)
        : placesOf(published, port, meshed, 1)
    );
  const ofTasks = running.flatMap((task) =>
    inRanges(task.Status.PortStatus?.Ports)
      .flatMap((port) => placesOf(published, port, nodesOf([task]), 1))
  );
  return [...ofService, ...ofTasks];
}

/** The person's own node comes first, and `limit` nodes are shown. */
function placesOf(
  published: Published,
  port: PortConfig,
  serving: readonly Node[],
  limit: number,
): PortPlace[] {
  const isOwn = ({ ID }: Node): number => Number(ID === published.ownId);
  const open = serving.filter((node) => !hasClosed(node, port))
    .toSorted((a, b) => isOwn(b) - isOwn(a));
  const bound = portAddresses(published.service.Spec)(port);
  if (bound) return bound.flatMap((address) => boundPlace(published, port, address, open) ?? []);
  return hostsOf(published, open).slice(0, limit)
    .map((host) => ({ port, place: portUrl(host, port), isKnown: true }));
}

/** A floating address that leads to the port stands for all nodes. */
function hostsOf({ running, floating, closed }: Published, open: readonly Node[]): string[] {
  const address = floatingAddressFor(floating, {
    running: running.flatMap(({ NodeID }) => NodeID ?? []),
    answering: open.map(({ ID }) => ID),
  });
  if (address) return [address];
  return open.map((node) => addressOf(node) || "localhost")
    .filter((host) => !closed.some(({ Addresses }) => Addresses.includes(host)));
}

/** The port at an address that the file names. Undefined if it does not answer there. */
function boundPlace(
  { nodes, ownId, floating }: Published,
  port: PortConfig,
  address: string,
  open: readonly Node[],
): PortPlace | undefined {
  const [first] = open;
  if (!first) return undefined;
  const url = portUrl(address, port);
  if (isLoopback(address)) {
    const place = first.ID === ownId ? url : `${url} on ${nodeName(first)}`;
    return { port, place, isKnown: true };
  }
  const owner = nodes.find((node) => addressOf(node) === address);
  if (owner && !open.includes(owner)) return undefined;
  const isHeld = floating.some(({ Address, Holders }) => Address === address && Holders.length > 0);
  return { port, place: url, isKnown: owner !== undefined || isHeld };
}

const addressOf = (node: Node): string | undefined => lanAddressOf(node) || node.Status.Addr;

function hasClosed({ Description }: Node, port: PortConfig): boolean {
  const closed = Description?.Overlay?.Scopes ?? [];
  return closed.some(({ Kind, Port }) => Kind === "port" && Port === portKey(port));
}
