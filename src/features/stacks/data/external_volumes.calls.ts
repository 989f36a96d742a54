/**
 * Checks before a deployment that some node has each volume that the compose file declares as
 * `external`. Otherwise the engine would create an empty volume of that name.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { callNode, type RequestLink } from "@/src/model/calls/call_node.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";

const ASK_TIMEOUT_MS = 10_000;
const MAX_NAMED_NODES = 5;

/**
 * Returns a sentence for each volume that no node is known to have. The sentence names the nodes
 * that gave no answer. A name with a template differs for each task, and is not checked.
 * @throws the signal's reason
 */
export async function missingVolumes(
  link: RequestLink,
  names: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const { value: { missing, nodes } } = await link.read((view) => ({
    missing: new Set(names.filter((name) => !name.includes("{{") && !isRecorded(view, name))),
    nodes: [...view.all("node")],
  }), signal);
  if (missing.size === 0) return [];
  const allFound = new AbortController();
  const asking = AbortSignal.any([signal, allFound.signal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
  const question = { folders: [...missing].filter(isAnonymous) };
  const silent = new Set(nodes);
  // The cluster has no record of empty volumes and those of other drivers, but the nodes list them.
  const ask = async (node: Node): Promise<void> => {
    const volumes = await callNode(link, node.ID, DATA_CALLS.data, question, { signal: asking });
    for (const { name } of volumes) missing.delete(name);
    silent.delete(node);
    if (missing.size === 0) allFound.abort();
  };
  await Promise.allSettled(nodes.filter(({ Status }) => Status.State !== "down").map(ask));
  signal.throwIfAborted();
  const silentNames = [...silent].map(nodeName).sort();
  return [...missing].map((name) => refusal(name, silentNames));
}

/** Whether the cluster's table has the volume on a node that still exists. */
function isRecorded(view: View, name: string): boolean {
  const places = view.get("volume", name)?.Places ?? [];
  return places.some(({ NodeID, GoneAt }) => !GoneAt && view.get("node", NodeID));
}

/** @param silent the names of the nodes that gave no answer */
function refusal(name: string, silent: readonly string[]): string {
  const way = `run docker volume create ${shellWord(name)} on a node, or remove "external"`;
  if (silent.length === 0) return `no node has the external volume ${name}: ${way}`;
  const more = silent.length > MAX_NAMED_NODES
    ? ` and ${silent.length - MAX_NAMED_NODES} more`
    : "";
  const nodes = silent.slice(0, MAX_NAMED_NODES).join(", ") + more;
  return `the external volume ${name} was not found, but ${nodes} did not answer: if it is there, deploy again when the node is back; otherwise ${way}`;
}
