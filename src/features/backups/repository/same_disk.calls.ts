/**
 * Asks nodes which of their volumes and folders are on the same disk as the backup repository. Such
 * data would be lost together with its backups, so people get a warning.
 */
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { BACKUP_CALLS } from "./model/backup_calls.ts";

const CALL = BACKUP_CALLS["backup-disk"];
/** The most volumes and folders that one node is asked about. */
const MAX_NAMES = 100;

/**
 * Returns those of each node's volumes and folders (`names`) that are on the repository's disk. A
 * node that fails is skipped.
 * @param folder the repository's address. For a remote repository, the result is empty.
 */
export async function onRepositoryDisk(
  link: NodeLink,
  folder: string,
  nodes: readonly { readonly nodeId: string; readonly names: readonly string[] }[],
  signal: AbortSignal,
): Promise<string[]> {
  if (!folder.startsWith("/")) return [];
  const found = await Promise.all(nodes.map(async ({ nodeId, names }) => {
    const request = { folder, names: names.slice(0, MAX_NAMES) };
    const same = await callNode(link, nodeId, CALL, request, { signal }).catch((): string[] => []);
    return names.filter((name) => same.includes(name));
  }));
  return [...new Set(found.flat())].sort();
}
