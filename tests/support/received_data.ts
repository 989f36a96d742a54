/** Puts data in place on a node, as the last step of a move, a failover or a restore does. */
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { leftoverSource } from "@/src/features/volumes/receive/adapters/leftover_source.ts";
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
  const source = () => leftoverSource(own, new Map([[name, id]]));
  const job = { at: new Date().toISOString(), names: [name], source };
  await node.received.restore("replace", job, signal);
}
