/** Has the nodes run the containers' closing commands of a backup. */
import { messageOf } from "@/src/base/errors.ts";
import { serviceLabels } from "../core/service_labels.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import { callWithRetries, errorOn } from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import type { NodeBackup } from "./parts_backup.ts";

/**
 * Runs the commands that the containers' labels name for the end of a backup, and returns their
 * failures. They also run after a failed or cancelled backup, because a command before the backup
 * may have paused the app.
 */
export async function runCommandsAfter(
  run: JobRun,
  nodes: readonly NodeBackup[],
  { isSaved }: { readonly isSaved: boolean },
): Promise<string[]> {
  // This manager no longer leads. The new leader repeats the backup, and runs these commands.
  if (run.leading.aborted) return [];
  // `leading` ends only with the leadership, so the calls also work after a cancellation.
  const link = { ...run, signal: run.leading };
  const failures = await Promise.all(nodes.map(async ({ nodeId, names, request }) => {
    const services = { ...request.services, ...serviceLabels(run.store, names, nodeId) };
    const args = { ...request, services, isSaved };
    try {
      await callWithRetries(link, nodeId, BACKUP_CALLS["backup-after"], args);
      return [];
    } catch (error) {
      return [messageOf(errorOn(run, nodeId, error))];
    }
  }));
  return failures.flat();
}
