import { ownerOf, ownersWithWayOut } from "../confined.ts";
import type { EndpointNames, NameTable, ServiceNames } from "./names.ts";
import type { Picture } from "../picture.ts";
import { withOneHolder } from "../one_holder.ts";

/** Builds the table of DNS names for all networks on which this node has an address. */
export function nameTable(told: Picture): NameTable {
  const picture = withOneHolder(told);
  const networks = [...picture.networks].filter(([, { gateway }]) => gateway !== undefined);
  return {
    networks: networks.sort(([, a], [, b]) => a.name < b.name ? -1 : 1).map((
      [id, { name, subnet, ingress, internal }],
    ) => ({
      id,
      name,
      subnets: [subnet],
      ...(internal ? { internal } : {}),
      // The mesh's network connects unrelated services, so names do not resolve there.
      services: ingress ? [] : servicesOn(picture, id),
      endpoints: ingress ? meshAskers(picture, id) : endpointsOn(picture, id),
    })),
  };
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

function servicesOn({ services }: Picture, networkId: string): ServiceNames[] {
  const found: ServiceNames[] = [];
  for (const { name, stack, since, networks } of services.values()) {
    for (const network of networks) {
      if (network.networkId !== networkId) continue;
      const vips = [network.fixed ?? network.vip ?? []].flat();
      found.push({ name, aliases: network.aliases, vips, ...(stack && { stack, since }) });
    }
  }
  return found.sort((a, b) => a.name < b.name ? -1 : 1);
}

function endpointsOn(
  { networks, endpoints, services }: Picture,
  networkId: string,
): EndpointNames[] {
  const found: EndpointNames[] = [];
  const open = ownersWithWayOut({ networks, endpoints, services });
  for (const [id, endpoint] of endpoints) {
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
