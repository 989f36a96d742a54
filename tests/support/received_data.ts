/** Puts data in place on a node, as the last step of a move, a failover or a restore does. */
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { keptSource } from "@/src/features/volumes/kept/adapters/kept_source.ts";
import { KeptTrees } from "@/src/features/volumes/kept/adapters/kept_trees.ts";
import { isPrunedOnlyById } from "@/src/features/volumes/kept/kept_tree.model.ts";
import type { NodeTree } from "@/src/features/volumes/jobs/data_calls.model.ts";
import type { Store } from "@/src/features/volumes/receive/adapters/receive_requests.ts";

const { signal } = new AbortController();

/** Adopts the data that the node has received into `store`. */
export async function adopt(node: NodeVolumes, name: string, store: Store): Promise<void> {
  const request = { at: new Date().toISOString(), parts: [{ name }] };
  await node.received.adoptAll("replace", store, request, signal);
}

/** Restores the set-aside data with this id. */
export async function putBack(node: NodeVolumes, name: string, id: string): Promise<void> {
  const own = await node.engine.ownFolder(signal);
  const source = () => keptSource(own, new Map([[name, id]]));
  const job = { at: new Date().toISOString(), names: [name], source };
  await node.received.restore("replace", job, signal);
}

/** The node's kept trees, with their ids. */
export async function keptOn(node: NodeVolumes): Promise<(NodeTree & { id: string })[]> {
  const { Trees } = await new KeptTrees(node).list({}, signal);
  return Trees.map((tree) => ({ ...tree, id: `${tree.name}@${tree.time}` }));
}

/** Deletes the trees with these ids, or those that a prune without ids takes. */
export async function prune(node: NodeVolumes, ids?: readonly string[]): Promise<string[]> {
  const spare = (await keptOn(node)).filter(({ reason }) => !isPrunedOnlyById({ Reason: reason }));
  return await new KeptTrees(node).prune(ids ?? spare.map(({ id }) => id), signal);
}
