/**
 * The job that checks one snapshot of a volume. A node reads all its data, which makes restic
 * verify the checksums.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { CallProgress } from "@/src/model/calls/node_call.ts";
import { repositoryAccess } from "../repository/core/repository_access.ts";
import { BACKUP_CALLS } from "../repository/model/backup_calls.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import { retrying } from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun } from "../jobs/job_run.leader.ts";

/** The least time between two writes of the job's progress. */
const PROGRESS_MS = 2_000;

/** Has the job's node read the snapshot of the volume `name`, and stores progress and result. */
export async function checkSnapshot(run: JobRun, name: string, job: VolumeJob): Promise<void> {
  const { ID: id, NodeID: nodeId, Snapshot: snapshot = "" } = job;
  const { perform, clock } = run.work.options;
  let reportedMs = clock.monotonic();
  const onProgress = ({ Bytes = 0 }: CallProgress) => {
    if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
    reportedMs = clock.monotonic();
    perform("volume.job-progress", { name, id, job: { Bytes } }).catch(() => {});
  };
  const request = { access: repositoryAccess(run.store), name, snapshot };
  const options = { signal: run.signal, onProgress };
  const read = () => callNode(run, nodeId, BACKUP_CALLS["backup-check"], request, options);
  const Bytes = await retrying(run, nodeId, read);
  await perform("volume.job-ended", { name, id, result: { Bytes } });
}
