/**
 * Finds out which known backup repository is at an address, because people swap disks at one mount
 * point. Each repository has its own key for nodes, so a node tries the known keys until one opens
 * it.
 */
import { kindOf } from "@/src/base/errors.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";
import { BACKUP_CALLS } from "./backup_calls.ts";
import { accessOf } from "./backup_repository.ts";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";

/** How many nodes are asked whether they reach a repository. */
export const MAX_ASKED = 5;

/** The present repository, if there is one, and then the former ones. */
export const knownRepositories = (cluster: Cluster | undefined): BackupRepository[] =>
  [cluster?.BackupRepository ?? [], cluster?.FormerRepositories ?? []].flat();

/** An address for comparisons: without its password, and without the slash that a shell adds. */
const comparableUrl = (url = ""): string => shownUrl(url).replace(/\/$/, "");

/** The disks that take turns at one address: the present repository, and then the former ones. */
export function disksInTurn(cluster: Cluster | undefined): BackupRepository[] {
  const address = comparableUrl(cluster?.BackupRepository?.URL);
  return knownRepositories(cluster).filter(({ URL }) => comparableUrl(URL) === address);
}

interface NodeTarget {
  readonly link: NodeLink;
  readonly nodeId: string;
  readonly signal: AbortSignal;
}

/**
 * Which of `known` the node finds at the address. Undefined if the repository there refuses all of
 * their keys.
 * @throws FleetError if the node reaches no repository there
 */
export async function recognise(
  { link, nodeId, signal }: NodeTarget,
  { URL, Env }: Pick<BackupRepository, "URL" | "Env">,
  known: readonly BackupRepository[],
): Promise<BackupRepository | undefined> {
  for (const repository of known) {
    try {
      const access = accessOf({ ...repository, URL, Env });
      await callNode(link, nodeId, BACKUP_CALLS["backup-open"], { access }, { signal });
      return repository;
    } catch (error) {
      if (kindOf(error) !== "unauthorized") throw error;
    }
  }
}

/**
 * Asks the nodes which known repository is at the address now. If a person has swapped the disks,
 * calls `record` with the id of the new disk's key for nodes. A cluster with one disk asks no node.
 * Failures are ignored, because the work that follows meets them too and reports them.
 */
export async function followSwap(
  { nodeIds, ...target }: Omit<NodeTarget, "nodeId"> & { readonly nodeIds: readonly string[] },
  cluster: Cluster | undefined,
  record: (swap: { knownKey: string }) => Promise<unknown>,
): Promise<void> {
  const disks = disksInTurn(cluster);
  if (disks.length <= 1) return;
  const present = disks[0]!;
  for (const nodeId of nodeIds.slice(0, MAX_ASKED)) {
    const found = await recognise({ ...target, nodeId }, present, disks).catch(() => undefined);
    if (!found) continue;
    if (found.KeyID && found !== present) await record({ knownKey: found.KeyID }).catch(() => {});
    return;
  }
}
