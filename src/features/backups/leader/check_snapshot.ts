/**
 * The job that checks one snapshot of a volume. A node reads all its data, which makes restic
 * verify the checksums.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { CallProgress } from "@/src/model/calls/node_call.ts";
import { repositoryAccess } from "../repository/core/repository_access.ts";
import { BACKUP_CALLS } from "../repository/model/backup_calls.ts";
import { retrying } from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { StepContext } from "../jobs/job_run.leader.ts";
import { beginWith, type JobKind } from "@/src/roles/manager/job_runner.ts";
import { followDisk } from "../repository/follow_disk.leader.ts";

/** The least time between two writes of the job's progress. */
const PROGRESS_MS = 2_000;

export const checkJob: JobKind<StepContext, StepContext> = {
  maxAtOnce: 1,
  open: (context) => context,
  steps: beginWith(readSnapshot)
    .followedBy((run, Bytes) => run.perform("job.ended", { id: run.id, result: { Bytes } })),
};

/** Has the job's node read the snapshot, and returns its size. */
async function readSnapshot(run: StepContext): Promise<number> {
  const { clock, signal } = run;
  const { Name: name, NodeID: nodeId, Snapshot: snapshot = "" } = run.job().Parts[0]!;
  await followDisk(run.work, nodeId, signal);
  let reportedMs = clock.monotonic();
  const onProgress = ({ Bytes = 0 }: CallProgress) => {
    if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
    reportedMs = clock.monotonic();
    run.storeProgress({ Bytes }).catch(() => {});
  };
  const request = { access: repositoryAccess(run.store), name, snapshot };
  const options = { signal, onProgress };
  const read = () => callNode(run, nodeId, BACKUP_CALLS["backup-check"], request, options);
  return await retrying(run, nodeId, read);
}
