import { FleetError } from "../base/errors.ts";
import type { ApiNode } from "./api_types.ts";
import type { ApiClient } from "./client.ts";
import { ownNodeId } from "./fleet_info.ts";
import { segment } from "./query.ts";

export const hostname = (node: ApiNode): string =>
  node.Spec.Name || node.Description?.Hostname || node.ID;

/**
 * Replaces the alias `self` with the id of the connected agent's node, because the API does not
 * accept the alias.
 * @throws FleetError unavailable
 */
export async function nodeReference(client: ApiClient, reference: string): Promise<string> {
  if (reference !== "self") return reference;
  const id = await ownNodeId(client);
  if (!id) {
    throw new FleetError(
      "unavailable",
      `"self" is unknown: this node is not in a cluster. Use "fleet init" or "fleet join" first.`,
    );
  }
  return id;
}

export async function getNode(client: ApiClient, reference: string): Promise<ApiNode> {
  return await client.get<ApiNode>(`/nodes/${segment(await nodeReference(client, reference))}`);
}
