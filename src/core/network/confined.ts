import type { EndpointAssignment } from "../../model/calls/session.ts";
import type { Picture } from "./picture.ts";

/**
 * Identifies the container behind an endpoint. A task has one endpoint for all of its networks; a
 * standalone container has one endpoint per network.
 */
export function ownerOf(id: string, { nodeId, container }: EndpointAssignment): string {
  return container === undefined ? id : `${nodeId} ${container}`;
}

/**
 * Containers with outside access: those on at least one network that is not internal. A task on a
 * sealed network is never among them, although it can have an address on the mesh's network.
 */
export function ownersWithWayOut({ networks, endpoints }: Picture): ReadonlySet<string> {
  const found = new Set<string>();
  for (const [id, endpoint] of endpoints) {
    if (endpoint.addresses.some((on) => networks.get(on.networkId)?.isSealed)) continue;
    // Treat an unknown network as having outside access. This node knows all the networks of its
    // own containers, so the assumption only affects containers on other nodes.
    const confined = endpoint.addresses.every((on) => networks.get(on.networkId)?.internal);
    if (!confined || endpoint.external) found.add(ownerOf(id, endpoint));
  }
  return found;
}
