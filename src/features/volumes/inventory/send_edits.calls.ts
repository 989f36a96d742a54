/**
 * Sends the edit of a project's writable text file to the node to which its service has moved.
 * A move leaves such a file in the project's folder, so that the person can still edit it there.
 */
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { stackLookups } from "../jobs/stack_lookups.model.ts";

/**
 * Returns those of `names` that a compose file mounts from its project's folder on this node. Paths
 * in `STACKS_FOLDER`, which fleet keeps for stacks, are in no project's folder.
 * @param names the names of volumes, and the absolute paths of mounted files and folders
 */
export function inProjectOn(view: View, nodeId: string, names: readonly string[]): string[] {
  const node = view.get("node", nodeId);
  if (!node) return [];
  // The stacks record the data of their mounts. Only a relative path, such as `./data`, has `Path`.
  const projectPaths = (stackLookups(view)?.allMounts(view) ?? [])
    .filter((data) => data.Path && data.Node === nodeName(node))
    .map((data) => data.Source);
  return names.filter((name) => !isInside(name, STACKS_FOLDER) && projectPaths.includes(name));
}

/**
 * Brings an edit of the file at the path `name` from the project's node (`from`) to the service's
 * node (`to`). Every step can be repeated.
 * @returns `done` if the edit has arrived or there was none, `no-text` if the path is no small text
 *   file, and `conflict` if the file has changed on both nodes
 */
export async function sendEdit(
  link: NodeLink,
  { name, from, to }: { readonly name: string; readonly from: string; readonly to: string },
  signal: AbortSignal,
): Promise<"done" | "no-text" | "conflict"> {
  const options = { signal };
  const edit = await callNode(link, from, DATA_CALLS["edit-read"], { name }, options);
  // The answer has a text only if there is an edit to send.
  if (edit.text === undefined) return edit.isText ? "done" : "no-text";
  // `base` is the digest of the last text that both nodes had. It reveals a change on the other
  // node.
  const args = { name, text: edit.text, base: edit.base ?? "" };
  const { digest } = await callNode(link, to, DATA_CALLS["edit-apply"], args, options);
  if (digest === undefined) return "conflict";
  // The project's node notes the text that both nodes have now, as the base of the next edit.
  await callNode(link, from, DATA_CALLS["edit-sent"], { name, digest }, options);
  return "done";
}
