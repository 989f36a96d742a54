/** Finds the tasks that a proxy can use, and the way to each. */
import type { Picture } from "@/src/core/network/picture.ts";
import type { NetworkAssignment, ReceiverAssignment } from "@/src/model/calls/session.ts";
import { DASHBOARD_ID } from "@/src/model/cluster/dashboard.ts";
import type { WebServer } from "./state.ts";

export function meshOf({ networks }: Picture): readonly [string, NetworkAssignment] | undefined {
  return [...networks].find(([, { ingress }]) => ingress);
}

/** The other nodes whose tasks still get this node's requests in clear, during an upgrade. */
export function clearNodes({ nodes }: ReceiverAssignment, ownId: string): string[] {
  const isOwnClear = nodes.some(({ nodeId, mayUseClear }) => nodeId === ownId && mayUseClear);
  return nodes
    .filter(({ nodeId, mayUseClear }) => nodeId !== ownId && (isOwnClear || mayUseClear))
    .map(({ nodeId }) => nodeId);
}

/**
 * The tasks of each service, by its id. That includes services without a site, because the proxy can
 * still be serving their last one.
 * @param needsReceiver tells by a node's id whether requests to it must be encrypted
 */
export function webServers(
  picture: Picture,
  needsReceiver: (nodeId: string) => boolean,
): Map<string, WebServer[]> {
  const [meshId, mesh] = meshOf(picture) ?? [];
  const gateways = new Map(mesh?.peers.map(({ nodeId, gateway }) => [nodeId, gateway]));
  const servers = new Map<string, WebServer[]>();
  servers.set(DASHBOARD_ID, [{ name: DASHBOARD_ID, address: "127.0.0.1", drains: false }]);
  for (const [name, endpoint] of picture.endpoints) {
    const { nodeId, serviceId, addresses, serving, draining } = endpoint;
    const address = addresses.find(({ networkId }) => networkId === meshId)?.address;
    if (!serviceId || address === undefined || !(serving || draining)) continue;
    const server = { name, address, drains: !serving };
    const gateway = gateways.get(nodeId);
    const known = servers.get(serviceId) ?? [];
    if (!needsReceiver(nodeId)) known.push(server);
    else if (gateway) known.push({ ...server, receiver: { nodeId, gateway } });
    servers.set(serviceId, known);
  }
  return servers;
}

/** The addresses that this node's tasks have on the mesh's network, also before they serve. */
export function ownTaskAddresses(picture: Picture, ownId: string): string[] {
  const [meshId] = meshOf(picture) ?? [];
  const addresses = [...picture.endpoints.values()]
    .filter(({ nodeId }) => nodeId === ownId)
    .flatMap((endpoint) => endpoint.addresses.filter(({ networkId }) => networkId === meshId))
    .map(({ address }) => address);
  return [...new Set(addresses)].sort();
}
