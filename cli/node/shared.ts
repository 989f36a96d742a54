import type { ApiNode } from "../api_types.ts";
import type { ApiClient } from "../client.ts";
import { FleetError } from "../../src/base/errors.ts";
import { postUpdate } from "../post_update.ts";
import { segment } from "../query.ts";
import { ownNodeId } from "../fleet_info.ts";
import type { NodeSpec } from "../../src/model/node.ts";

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

/** Replaces the node's spec. Fails if the stored spec has changed since the node was read. */
export async function putNode(client: ApiClient, node: ApiNode, spec: NodeSpec): Promise<void> {
  await postUpdate(client, { path: `/nodes/${segment(node.ID)}`, read: node }, { body: spec });
}
