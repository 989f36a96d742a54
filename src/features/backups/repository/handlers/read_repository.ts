/**
 * Lets routes read the backup repository, such as its list of snapshots. Only nodes run restic, so
 * each function asks the nodes that have it.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import { next } from "@/src/api/routes/next.ts";
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import { boundVolumes } from "@/src/features/volumes/inventory/core/aliases.ts";
import { hasRestic, nodesForBackups } from "../core/repository_access.ts";
import { isAwaited, nodeName } from "@/src/model/nodes/node.ts";
import { dataTitle, isDataName } from "@/src/model/data/task_data.ts";
import { clusterOf } from "@/src/model/view.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import { accessOf } from "../model/backup_repository.ts";
import { followSwap } from "../model/known_repositories.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { BackupCheck, BackupRepository } from "@/src/model/data/volume_backup.ts";
import type { Snapshot } from "../../records/model/snapshot.ts";
import type { Backend } from "@/src/api/backend.ts";
import { shortResticId } from "../model/restic_ids.ts";
import {
  backupCheck,
  type CheckedBackup,
  currentCheck,
} from "../../records/model/repository_check.ts";
import { nameToList, withFolderNames } from "../../records/model/old_records.ts";

/**
 * A call fails after this long without progress. Listing years of backups may take longer in all.
 */
const SILENCE_MS = 120_000;

/**
 * The ready nodes that have restic. Under a new leader, or after a lost session, a node is unknown
 * until its agent reports again. So this waits some seconds if only such nodes have restic.
 * @throws FleetError unavailable if there is none
 */
export async function repositoryNodes(
  backend: Backend,
  signal: AbortSignal = new AbortController().signal,
): Promise<{ id: string; name: string }[]> {
  const { ready, installed } = await next(backend, {
    read: (view) => ({
      ready: nodesForBackups(view),
      installed: [...view.all("node")].filter(hasRestic),
    }),
    isNew: ({ ready, installed }) => ready.length > 0 || !installed.some(isAwaited),
    matters: ({ table, object }) =>
      table === "node" && object.Status.State === "ready" && hasRestic(object),
  }, signal);
  if (ready.length > 0) return ready.map((node) => ({ id: node.ID, name: nodeName(node) }));
  throw new FleetError(
    "unavailable",
    installed.length > 0
      ? "no node with restic is ready: see fleet node ls"
      : "no node has restic: install the package restic",
  );
}

/**
 * Lists the snapshots that have the volume or folder `name`, or all snapshots. A snapshot of
 * several volumes has an entry for each. With `newest`, a node may leave out all but the newest
 * backups.
 * @throws FleetError not-found without a repository; unavailable
 */
export async function snapshotsOf(
  backend: Backend,
  name: string | undefined,
  signal: AbortSignal,
  { newest }: { readonly newest?: boolean } = {},
): Promise<Snapshot[]> {
  if (name !== undefined && !isDataName(name)) {
    throw new FleetError("invalid", `"${name}" is neither a volume name nor a folder for data`);
  }
  const { value: folderByVolume } = await backend.read(boundVolumes);
  const request = {
    name: nameToList(name, folderByVolume),
    newest: newest && await isUndamaged(backend),
  };
  const found = await askAnyNode(backend, BACKUP_CALLS["backup-list"], request, signal);
  // This adds to each snapshot when it was last checked, and whether it is damaged.
  return withFolderNames(await withChecks(backend, found), folderByVolume);
}

/** Nodes do not know which backups are damaged, so after damage they must list the older ones too. */
const isUndamaged = async (backend: Backend): Promise<boolean> =>
  !(await backend.read(currentCheck)).value?.Damage;

/**
 * The cluster's repository. People swap disks at one mount point, so this first asks a node which
 * of the known repositories is there now.
 * @throws FleetError not-found
 */
export async function repositoryInPlace(
  backend: Backend,
  signal: AbortSignal,
): Promise<{ repository: BackupRepository; cluster: Cluster }> {
  const { value: { before, nodeIds } } = await backend.read((view) => ({
    before: clusterOf(view),
    nodeIds: nodesForBackups(view).map(({ ID }) => ID),
  }));
  await followSwap(
    { link: nodeLink(backend), nodeIds, signal },
    before,
    (swap) => backend.call("repository.swapped", swap, signal),
  );
  const { value: cluster } = await backend.read(clusterOf);
  if (cluster?.BackupRepository) return { repository: cluster.BackupRepository, cluster };
  throw new FleetError(
    "not-found",
    "the cluster has no backup repository: fleet volume repository URL",
  );
}

/**
 * Asks one node after the other about the repository, until one answers.
 * @throws FleetError not-found without a repository; unavailable
 */
export async function askAnyNode<C extends NodeCall>(
  backend: Backend,
  call: C,
  args: Omit<ArgsOf<C>, "access">,
  signal: AbortSignal,
): Promise<AnswerOf<C>> {
  const { repository, cluster } = await repositoryInPlace(backend, signal);
  const request = { ...args, access: accessOf(repository, cluster) } as ArgsOf<C>;
  const watched: C = { ...call, silenceMs: SILENCE_MS };
  const problems: string[] = [];
  for (const { id: nodeId, name } of await repositoryNodes(backend, signal)) {
    try {
      return await callNode(nodeLink(backend), nodeId, watched, request, { signal });
    } catch (error) {
      signal.throwIfAborted();
      // Another node would meet the same unreadable data.
      if (factsOf(error)?.isUnread) throw error;
      problems.push(`${name}: ${messageOf(error)}`);
    }
  }
  throw new FleetError("unavailable", problems.join("; "));
}

/**
 * Chooses the snapshot of `name` whose id begins with `wanted`. If `wanted` is empty, chooses the
 * newest snapshot, preferring first those taken on the node `from`, and then those made by this
 * cluster.
 * @throws FleetError not-found; invalid if several ids begin with `wanted`
 */
export function chosenSnapshot(
  snapshots: readonly Snapshot[],
  name: string,
  wanted: string,
  from?: string,
): Snapshot {
  // The snapshot lists that nodes return contain only the first 8 characters of each id, so compare
  // only those characters.
  const matching = snapshots.filter(({ ID, Volume, Rival }) =>
    Volume === name && (wanted === "" ? !Rival : ID.startsWith(shortResticId(wanted)))
  );
  if (wanted !== "" && matching.length > 1) {
    throw new FleetError(
      "invalid",
      `several snapshots begin with ${wanted}: give more characters of the id`,
    );
  }
  const ofThisCluster = matching.filter(({ Foreign }) => !Foreign);
  const isOfNode = ({ Node }: Snapshot) => from !== undefined && Node === from;
  const ofNode = ofThisCluster.find(isOfNode) ?? matching.find(isOfNode);
  const found = ofNode ?? ofThisCluster[0] ?? matching[0];
  if (found) return found;
  const which = wanted === "" ? "no backup" : `no snapshot ${wanted}`;
  throw new FleetError("not-found", `the repository has ${which} of ${dataTitle(name)}`);
}

/** Adds to each listed backup what the checks say of it. */
export async function withChecks<T extends CheckedBackup>(
  backend: Backend,
  backups: readonly T[],
): Promise<(T & BackupCheck)[]> {
  const { value: check } = await backend.read(currentCheck);
  return backups.map((backup) => ({ ...backup, ...backupCheck(check, backup) }));
}
