/**
 * The names for which a node's engine may answer. The engine is asked before fleet, and knows neither
 * stacks nor other nodes. So it gets a name only if fleet would give the same answer to each of its
 * containers on that network.
 */
import type { EndpointAssignment } from "../../../model/calls/session.ts";
import type { Picture } from "../picture.ts";
import { nameTable } from "./name_table.ts";
import { NameIndex } from "./names.ts";

/** Whether the engine may lead `name` to a task of this node on a network. Undefined if unknown. */
export type EngineNames = (taskId: string, networkId: string, name: string) => boolean | undefined;

const addressesOn = ({ addresses }: EndpointAssignment, id: string): string[] =>
  addresses.filter(({ networkId }) => networkId === id).map(({ address }) => address);

/** A task must count before its node has an address on all of its networks. */
function earlyIndex(picture: Picture): NameIndex {
  const networks = new Map([...picture.networks].map(([id, one]) => [id, { gateway: "", ...one }]));
  return new NameIndex(nameTable({ ...picture, networks }));
}

export function engineNames(picture: Picture, nodeId: string): EngineNames {
  const index = earlyIndex(picture);
  const ofService = Map.groupBy(picture.endpoints.values(), ({ serviceId }) => serviceId);
  const askers = [...picture.endpoints.values()].filter((one) => one.nodeId === nodeId);
  const askersOn = Map.groupBy(askers.flatMap(({ addresses }) => addresses), (on) => on.networkId);
  return (taskId, networkId, name) => {
    const task = picture.endpoints.get(taskId);
    const uses = picture.services.get(task?.serviceId ?? "")?.networks ?? [];
    const on = uses.find((one) => one.networkId === networkId);
    if (!task || !on) return undefined;
    const siblings = ofService.get(task.serviceId)!;
    const behind = on.fixed ?? on.vip ?? siblings.flatMap((one) => addressesOn(one, networkId));
    if ([behind].flat().some((one) => !addressesOn(task, networkId).includes(one))) return false;
    // Until the predecessor has stopped, some names lead to it.
    const own = new Set([
      ...uses.map(({ fixed, vip }) => fixed ?? vip),
      ...siblings.flatMap(({ addresses }) => addresses).map(({ address }) => address),
    ]);
    return (askersOn.get(networkId) ?? []).every(({ address }) => {
      const answer = index.answer(address, { name, type: "A" });
      return answer.kind !== "addresses" || answer.addresses.every((one) => own.has(one));
    });
  };
}

/** Whether a task's container with this name would get look-ups that must lead elsewhere. */
export type Hides = (taskId: string, name: string) => boolean;

/**
 * The engine answers for a running container's name before fleet is asked. It does so for every
 * container of its node on a common network, and the mesh's network is common to unrelated stacks.
 */
export function hidingNames(picture: Picture): Hides {
  const { endpoints, services, networks } = picture;
  const users = usersByName(picture);
  const serving = Map.groupBy(endpoints.values(), (one) => one.serving && one.serviceId);
  let index: NameIndex | undefined;
  return (taskId, name) => {
    const own = endpoints.get(taskId);
    if (!own) return false;
    const { serviceId = "" } = own;
    const all = users.get(name.toLowerCase()) ?? [];
    if (all.includes(serviceId) && serving.get(serviceId)?.some((one) => one !== own)) return true;
    const mayBeOutside = name.includes(".");
    if (!mayBeOutside && all.every((id) => id === taskId || id === serviceId)) return false;
    const addresses = new Set([
      ...own.addresses.map(({ address }) => address),
      ...services.get(serviceId)?.networks.flatMap(({ vip, fixed }) => [vip, fixed]) ?? [],
    ]);
    return endpoints.values().filter((one) => areNeighbours(picture, one, own)).some((asker) => {
      const from = asker.addresses.find(({ networkId }) => !networks.get(networkId)?.ingress);
      index ??= earlyIndex(picture);
      const answer = index.answer(from?.address ?? "", { name, type: "A" });
      return answer.kind === "addresses"
        ? !answer.addresses.every((address) => addresses.has(address))
        : answer.kind === "forward" && mayBeOutside;
    });
  };
}

function areNeighbours(picture: Picture, a: EndpointAssignment, b: EndpointAssignment): boolean {
  if (a.nodeId !== b.nodeId) return false;
  const ofB = joinedNetworkIds(picture, b);
  return joinedNetworkIds(picture, a).some((id) => ofB.includes(id));
}

/** With `via`, a task has an address on the mesh's network, but its container is not on it. */
function joinedNetworkIds({ networks }: Picture, endpoint: EndpointAssignment): string[] {
  const ids = endpoint.addresses.map(({ networkId }) => networkId);
  return endpoint.publishing?.via ? ids.filter((id) => !networks.get(id)?.ingress) : ids;
}

/** The ids of the services and tasks that have each name, or have a link with it. */
function usersByName({ services, endpoints }: Picture): Map<string, string[]> {
  const users = new Map<string, string[]>();
  const add = (id: string, names: readonly string[]): void => {
    for (const name of names) {
      const key = name.toLowerCase();
      if (!users.get(key)?.push(id)) users.set(key, [id]);
    }
  };
  for (const [id, { name, networks }] of services) {
    add(id, [name, ...networks.flatMap(({ aliases }) => aliases)]);
  }
  for (const [id, { names, links = [] }] of endpoints) {
    add(id, [...names, ...links.map((link) => link.split(":").at(-1)!)]);
  }
  return users;
}
