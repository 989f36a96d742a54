import type { ApiNode } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { postUpdate } from "../post_update.ts";
import { segment } from "@/src/client/query.ts";
import type { NodeSpec } from "@/src/model/nodes/node.ts";

/** Replaces the node's spec. Fails if the stored spec has changed since the node was read. */
export async function putNode(client: ApiClient, node: ApiNode, spec: NodeSpec): Promise<void> {
  await postUpdate(client, { path: `/nodes/${segment(node.ID)}`, read: node }, { body: spec });
}
