/**
 * The leader's steps for every backup, of a volume or of a whole stack: take the snapshots, run the
 * containers' closing commands, remove old snapshots, and describe the result.
 */
import { clusterOf } from "@/src/model/view.ts";
import { onRepositoryDisk } from "../../repository/same_disk.calls.ts";
import { gapsOf } from "./backup_gaps.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { unreadParts } from "./unsound_parts.ts";
import { divideAmongNodes, type NodeBackup, type PartsBackup } from "./parts_backup.ts";
import { runCommandsAfter } from "./commands_after.ts";
import { type Committed, saveMakingRoom, type Tidy } from "./commit_snapshots.ts";
import { notesOnUnstoppedTasks, withoutUnsoundParts } from "./sound_parts.ts";

/** How often a backup begins again with fewer parts. Each attempt can pause the app. */
const MAX_ATTEMPTS = 4;

/** The attempt that has succeeded. */
interface Attempt {
  /** The backup as it was made. It can have fewer parts than were requested. */
  readonly backup: PartsBackup;
  readonly nodes: readonly NodeBackup[];
  readonly committed: Committed;
}

/**
 * Makes the backup, and returns the fields for the job's result. `onlyTidyFailed` is set if the
 * result's note says nothing but that old snapshots stay.
 * @throws FleetError if no backup was made
 */
export async function saveParts(run: JobRun, requested: PartsBackup, tidy: Tidy) {
  const repositoryId = clusterOf(run.store)?.BackupRepository?.ID;
  const { backup, nodes, committed } = await saveSoundParts(run, requested, tidy);
  // The figures are the backup's time, its sizes, and the length of its pause.
  const { id, parts, ...figures } = committed;
  const notes = [
    ...notesOnUnstoppedTasks(run, backup),
    ...await runCommandsAfter(run, nodes, { isSaved: true }),
  ];
  // All nodes use one repository, so the first does the work that concerns the whole backup.
  const { nodeId, request } = nodes[0]!;
  const tidyProblem = await removeOldSnapshots(run, backup, nodes[0]!, tidy);
  const finished = { id, nodeId, request, uncovered: backup.uncovered() };
  // The gaps are the data that the backup has not tried to save, or that is gone since an earlier
  // backup.
  const gaps = await gapsOf(run.work, finished, run.signal);
  // Data on the repository's own disk would be lost with its backup, so the result names it.
  const sameDisk = await onRepositoryDisk(run, request.access.url, nodes, run.signal);
  run.signal.throwIfAborted();
  const note = notes.concat(tidyProblem ?? []).join("; ");
  const result = {
    ...figures,
    ...gaps,
    ...(sameDisk.length > 0 && { SameDisk: sameDisk }),
    ...(repositoryId && { Repository: repositoryId }),
    ...(backup.missing.length > 0 && { Missing: backup.missing }),
    ...(note && { Note: note }),
  };
  const onlyTidyFailed = tidyProblem !== undefined && notes.length === 0;
  return { id, parts, onlyTidyFailed, result };
}

function removeOldSnapshots(
  run: JobRun,
  backup: PartsBackup,
  { nodeId, request }: NodeBackup,
  tidy: Tidy,
): Promise<string | undefined> {
  const { hasSchedule, ...rules } = backup.retention();
  // A backup by hand after an accident must not displace the good backup of the same day.
  // Empty rules keep every backup.
  const keep = request.isByHand && hasSchedule ? {} : rules.keep;
  return tidy(run, nodeId, { ...request, ...rules, keep });
}

/**
 * Leaves out the unsound parts, and begins again if a failure shows that more parts are unsound.
 */
async function saveSoundParts(run: JobRun, requested: PartsBackup, tidy: Tidy): Promise<Attempt> {
  let backup = await withoutUnsoundParts(run, requested);
  for (let attempt = 1;; attempt++) {
    const nodes = divideAmongNodes(run, backup);
    try {
      return { backup, nodes, committed: await saveMakingRoom(run, backup, nodes, tidy) };
    } catch (error) {
      if (run.signal.aborted || attempt === MAX_ATTEMPTS) throw error;
      const unread = unreadParts(run.store, backup.parts, error);
      // The failed attempt has let the stopped tasks start again.
      const smaller = await withoutUnsoundParts(run, { ...backup, wasStopped: false }, unread);
      const hasFoundUnsoundPart = smaller.parts.length !== backup.parts.length;
      if (!hasFoundUnsoundPart) throw error;
      backup = smaller;
    }
  }
}
