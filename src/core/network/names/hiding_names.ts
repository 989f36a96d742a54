/**
 * The engine answers for a running container's name before fleet is asked. It does so for every
 * container of its node on a common network, and the mesh's network is common to unrelated stacks.
 */
import type { EndpointAssignment } from "../../../model/calls/session.ts";
import type { Picture } from "../picture.ts";
import { earlyIndex } from "./engine_names.ts";
import type { NameIndex } from "./names.ts";

/** Whether a task's container with this name would get look-ups that must lead elsewhere. */
export type Hides = (taskId: string, name: string) => boolean;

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
