import { compareText } from "../../base/compare_text.ts";
import type { Picture } from "./picture.ts";
import { targetElements } from "./port_spans.ts";

/** Tasks on the mesh's network, and their ports that this node may connect to. */
export interface Opening {
  readonly protocol: string;
  /** Ports, and ranges such as `10000-13000`. */
  readonly ports: readonly (number | string)[];
  readonly addresses: readonly string[];
}

/**
 * The declared ports of all tasks on a network. Services with the same ports share an opening, so
 * that there are few rules. Tasks count before they serve, so that the kernel is ahead of the proxy.
 */
export function openingsOn(picture: Picture, networkId: string): Opening[] {
  const declared = [
    ...[...picture.declared?.values() ?? []].flat(),
    ...[...picture.services].flatMap(([serviceId, { ports = [] }]) =>
      ports.map((port) => ({ ...port, serviceId }))
    ),
    // The kernel refuses all rules if one has an invalid port.
  ].filter(({ target, count = 1 }) =>
    Number.isInteger(target) && target > 0 && target + count <= 65_536
  );
  const tasks = Map.groupBy(picture.endpoints.values(), ({ serviceId }) => serviceId);
  const found = new Map<string, Opening & { readonly addresses: string[] }>();
  for (const own of Map.groupBy(declared, (one) => `${one.serviceId}/${one.protocol}`).values()) {
    const { serviceId, protocol } = own[0]!;
    const ports = targetElements(own);
    const key = `${protocol}/${ports}`;
    const opening = found.get(key) ?? { protocol, ports, addresses: [] };
    for (const place of (tasks.get(serviceId) ?? []).flatMap(({ addresses }) => addresses)) {
      if (place.networkId === networkId) opening.addresses.push(place.address);
    }
    if (opening.addresses.length > 0) found.set(key, opening);
  }
  return [...found].sort(([a], [b]) => compareText(a, b))
    .map(([, opening]) => ({ ...opening, addresses: [...new Set(opening.addresses)].sort() }));
}

/**
 * Groups of addresses on the mesh's network whose tasks share another network, with a member on
 * this node. They reach each other anyway, and may use these addresses without knowing it: the
 * engine resolves the names of its own containers on whichever network comes first.
 */
export function companionsOn(
  picture: Picture,
  meshId: string,
  here: string,
): Map<string, string[]> {
  const members = [...picture.endpoints.values()].flatMap(({ nodeId, addresses }) => {
    const address = addresses.find(({ networkId }) => networkId === meshId)?.address;
    if (address === undefined) return [];
    return addresses.filter(({ networkId }) => networkId !== meshId)
      .map(({ networkId }) => ({ networkId, nodeId, address }));
  });
  return new Map(
    [...Map.groupBy(members, ({ networkId }) => networkId)]
      .filter(([, group]) => group.length > 1 && group.some(({ nodeId }) => nodeId === here))
      .map(([networkId, group]) => [networkId, group.map(({ address }) => address).sort()] as const)
      .sort(([a], [b]) => compareText(a, b)),
  );
}
