/** Finds the data that a finished backup lacks, for the job's result. */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { BackupGaps } from "@/src/model/data/volume_backup.ts";
import { BACKUP_CALLS, type BackupSubject } from "../../repository/model/backup_calls.ts";
import { unusual } from "../../records/model/losses.ts";
import { noteFailure, type VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import type { DataLoss } from "@/src/model/data/data_loss.ts";

/** A result must fit in one entry of the Raft log. */
const MAX_LOSSES = 100;

interface FinishedBackup {
  readonly id: string;
  /** Any node that has taken part in the backup. */
  readonly nodeId: string;
  /** The arguments that this node got. */
  readonly request: BackupSubject;
  readonly uncovered: readonly Uncovered[];
}

/** The fields `Uncovered` and `Lost` of the result. An empty list is left out. */
export async function gapsOf(
  work: VolumeWork,
  backup: FinishedBackup,
  signal: AbortSignal,
): Promise<BackupGaps> {
  const { store } = work.options;
  const gaps = backup.uncovered.length > 0 ? { Uncovered: backup.uncovered } : {};
  if (!store.get("node", backup.nodeId)) return gaps;
  const lost = await findLosses(work, backup, signal);
  return lost.length > 0 ? { ...gaps, Lost: lost } : gaps;
}

/**
 * Only the repository knows the earlier backups, so a node lists them with their losses. The data
 * is saved by now, so a failure of the listing does not fail the backup. Losses that happen again
 * and again, as when an inbox is emptied, are left out.
 */
async function findLosses(
  work: VolumeWork,
  backup: FinishedBackup,
  signal: AbortSignal,
): Promise<DataLoss[]> {
  const listing = await listBackups(work, backup, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    noteFailure(work.options, "a backup was not compared with the earlier ones", error);
    return [];
  });
  return listing
    .filter((listed) => backup.id.startsWith(listed.ID))
    .flatMap((listed) => unusual(listed.Lost))
    .slice(0, MAX_LOSSES);
}

function listBackups(
  { options }: VolumeWork,
  { nodeId, request }: FinishedBackup,
  signal: AbortSignal,
): Promise<readonly { ID: string; Lost?: readonly DataLoss[] }[]> {
  const { access, stack, name = "" } = request;
  if (stack !== undefined) {
    return callNode(options, nodeId, BACKUP_CALLS["backup-stacks"], { access, stack }, { signal });
  }
  return callNode(options, nodeId, BACKUP_CALLS["backup-list"], { access, name }, { signal });
}
