/**
 * The leader's last step of a backup: a node removes the snapshots that the keep rules no longer
 * keep. Once a week the node also prunes the repository, which frees the room of their data.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import { backedUp, planOf } from "../schedules/core/stack_schedules.ts";
import { timeMs } from "@/src/model/meta.ts";
import { BACKUP_CALLS } from "../repository/model/backup_calls.ts";
import { retrying } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { removingBackups } from "../checks/leader/removed_backups.ts";
import type { JobRun, TidyRequest } from "../jobs/job_run.leader.ts";
import { currentCheck } from "../records/model/repository_check.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";

const PRUNE_EVERY_MS = 7 * 24 * 60 * 60_000;

interface Removal {
  /** The backup's job. */
  readonly run: JobRun;
  /** The node that runs restic. */
  readonly nodeId: string;
  readonly signal: AbortSignal;
}

/**
 * Removes the old backups of the stack or volume in `request`. In a full repository, this also
 * removes the old backups of all other stacks, and prunes at once.
 */
export async function removeOldBackups(
  removal: Removal,
  request: TidyRequest,
  repository: BackupRepository,
): Promise<void> {
  const { store, clock, perform } = removal.run.work.options;
  const sincePruneMs = clock.now() - timeMs(repository.PrunedAt ?? repository.CreatedAt);
  // A prune rewrites the files of data, so the weekly one waits while a check reports damage.
  const isPruneDue = !currentCheck(store)?.Damage && sincePruneMs > PRUNE_EVERY_MS;
  const prune = request.isFull || isPruneDue;
  if (request.isFull) {
    // The rules of other stacks may have changed since their last backups.
    for (const stack of backedUp(store)) {
      const keep = planOf(store, stack)?.Keep;
      if (!keep || stack === request.stack) continue;
      await tidyOnNode(removal, { access: request.access, stack, keep, isFull: true });
    }
  }
  await tidyOnNode(removal, { ...request, prune });
  if (prune) await perform("repository.pruned", {});
}

/** Has the node remove the snapshots. `removingBackups` keeps checks from calling them lost. */
function tidyOnNode({ run, nodeId, signal }: Removal, request: TidyRequest): Promise<void> {
  const link = { ...run, signal };
  // The newest backup that is known to start stays, because all later ones may fail their proofs.
  const spared = run.store.get("backup", request.stack ?? "")?.GoodProof?.Backup;
  const args = { ...request, ...(spared !== undefined && { spared }) };
  // `link` also serves as the call's options, to which it gives `signal`.
  const call = () => callNode(link, nodeId, BACKUP_CALLS["backup-tidy"], args, link);
  return retrying(link, nodeId, () => removingBackups(run, call));
}
