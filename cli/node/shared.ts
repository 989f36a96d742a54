import type { ApiNode } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { checkManagerFloor } from "../manager_floor.ts";
import { postUpdate } from "../post_update.ts";
import { segment } from "@/src/client/query.ts";
import type { NodeSpec } from "@/src/model/nodes/node.ts";
import { MESH_LABEL, meshOf } from "@/src/model/ports/node_mesh.ts";

/** Replaces the node's spec. Fails if the stored spec has changed since the node was read. */
export async function putNode(client: ApiClient, node: ApiNode, spec: NodeSpec): Promise<void> {
  await postUpdate(client, { path: `/nodes/${segment(node.ID)}`, read: node }, { body: spec });
}

/** @throws FleetError unavailable if the manager would store `fleet.mesh=local`, and close nothing */
export async function checkKnowsMesh(client: ApiClient, added: NodeSpec["Labels"]): Promise<void> {
  if (meshOf(added) === "local") await checkManagerFloor(client, `${MESH_LABEL}=local`);
}
