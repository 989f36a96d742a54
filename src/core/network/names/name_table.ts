import { ownerOf, ownersWithWayOut } from "../confined.ts";
import type { EndpointNames, NameTable, ServiceNames } from "./names.ts";
import { type Picture, withOneHolder } from "../picture.ts";

/** Builds the table of DNS names for all networks on which this node has an address. */
export function nameTable(told: Picture): NameTable {
  const picture = withOneHolder(told);
  const networks = [...picture.networks].filter(([, { gateway }]) => gateway !== undefined);
  const open = ownersWithWayOut(picture);
  const endpoints = byNetwork(picture.endpoints, ({ addresses }) => addresses);
  const services = byNetwork(picture.services, (service) => service.networks);
  return {
    networks: networks.sort(([, a], [, b]) => a.name < b.name ? -1 : 1).map((
      [id, { name, subnet, ingress, internal }],
    ) => ({
      id,
      name,
      subnets: [subnet],
      ...(internal ? { internal } : {}),
      // The mesh's network connects unrelated services, so names do not resolve there.
      services: ingress ? [] : servicesOn(services.get(id), id),
      endpoints: ingress ? meshAskers(picture, id) : endpointsOn(endpoints.get(id), id, open),
    })),
  };
}

/** Groups the entries by network, so that no network has to search those of all others. */
function byNetwork<T>(
  entries: ReadonlyMap<string, T>,
  networksOf: (entry: T) => readonly { readonly networkId: string }[],
): Map<string, Map<string, T>> {
  const groups = new Map<string, Map<string, T>>();
  for (const [id, entry] of entries) {
    for (const { networkId } of networksOf(entry)) {
      groups.set(networkId, (groups.get(networkId) ?? new Map<string, T>()).set(id, entry));
    }
  }
  return groups;
}

/** A task also asks from its address on the mesh's network, and its own `dns` applies there too. */
function meshAskers({ endpoints }: Picture, networkId: string): EndpointNames[] {
  return [...endpoints].flatMap(([id, { nameservers, addresses: all }]) => {
    if (!nameservers) return [];
    const addresses = all.filter((on) => on.networkId === networkId).map(({ address }) => address);
    if (addresses.length === 0) return [];
    return { owner: `${id} on the mesh`, names: [], addresses, serving: false, nameservers };
  });
}

function servicesOn(services: Picture["services"] | undefined, networkId: string): ServiceNames[] {
  const found: ServiceNames[] = [];
  for (const { name, stack, since, networks } of services?.values() ?? []) {
    for (const network of networks) {
      if (network.networkId !== networkId) continue;
      const vips = [network.fixed ?? network.vip ?? []].flat();
      found.push({ name, aliases: network.aliases, vips, ...(stack && { stack, since }) });
    }
  }
  return found.sort((a, b) => a.name < b.name ? -1 : 1);
}

/** @param open the owners that can reach the outside */
function endpointsOn(
  endpoints: Picture["endpoints"] | undefined,
  networkId: string,
  open: ReadonlySet<string>,
): EndpointNames[] {
  const found: EndpointNames[] = [];
  for (const [id, endpoint] of endpoints ?? []) {
    const addresses = endpoint.addresses.filter((on) => on.networkId === networkId)
      .map(({ address }) => address);
    if (addresses.length === 0) continue;
    const owner = ownerOf(id, endpoint);
    found.push({
      owner,
      ...(endpoint.service === undefined ? {} : { service: endpoint.service }),
      names: endpoint.names,
      addresses,
      serving: endpoint.serving,
      ...(endpoint.links ? { links: endpoint.links } : {}),
      ...(open.has(owner) ? {} : { confined: true }),
      ...(endpoint.nameservers ? { nameservers: endpoint.nameservers } : {}),
    });
  }
  return found.sort((a, b) => a.owner < b.owner ? -1 : 1);
}
