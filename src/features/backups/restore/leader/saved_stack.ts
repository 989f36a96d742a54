/** Gets what a stack's restore needs besides the data: the backup's record, and its images. */
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import { FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { findFormerState, recordOfFormerState } from "../core/former_states.ts";
import { movedRecord } from "../core/moved_record.ts";
import { imagePull } from "@/src/features/stacks/images/model/early_pull.ts";
import { nodesForBackups, repositoryAccess } from "../../repository/core/repository_access.ts";
import { BACKUP_CALLS, STATE_CALLS } from "../../repository/model/backup_calls.ts";
import { callWithRetries, onAllNodes } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { recordFrom, type StackRecord } from "../../records/model/stack_backup.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { isAwaited } from "@/src/model/nodes/node.ts";
import { takesWork } from "@/src/model/nodes/working_nodes.ts";
import { recordOfJob } from "../../records/core/old_records.ts";
import type { StackJob } from "../../records/model/data_job.ts";
import { restoreSavedImage } from "@/src/features/images/restore_image.calls.ts";
import type { SavedImage } from "@/src/features/images/model/rescued_image.ts";
import { imageId } from "../../repository/model/restic_ids.ts";
import { ENGINE_IMAGE_CALLS } from "@/src/features/stacks/images/model/engine_image_calls.ts";

/** The record with today's paths. For an undo, it is what the stack ran before its restore. */
export async function recordToRestore(run: JobRun, job: StackJob): Promise<StackRecord> {
  const saved = job.Aside === undefined
    ? await readRecord(run, job)
    : formerRecord(run, job.Stack, job.Aside);
  return recordOfJob(run.store, movedRecord(run.store, saved, job.Moved), job);
}

/** The node that reads the backup's record and images, if possible one that gets data. */
export function repositoryNode(view: View, job: StackJob): string {
  const ready = nodesForBackups(view).map(({ ID }) => ID);
  const targets = job.Parts.map(({ NodeID }) => NodeID);
  return targets.find((id) => ready.includes(id)) ?? ready[0] ?? targets[0]!;
}

export function readRecord(run: JobRun, job: StackJob): Promise<StackRecord> {
  const { store } = run;
  const nodeId = repositoryNode(store, job);
  const request = { access: repositoryAccess(store), snapshot: job.Backup! };
  return recordFrom(
    (offset) =>
      callWithRetries(run, nodeId, BACKUP_CALLS["backup-recall"], {
        ...request,
        piece: { offset },
      }),
    run.seal!,
    clusterOf(store)?.BackupRepository,
  );
}

/** Restores the images that the backup contains, and pulls the others. */
export async function bringImages(run: JobRun, job: StackJob, record: StackRecord): Promise<void> {
  const nodeId = repositoryNode(run.store, job);
  const restored = new Set<string | undefined>();
  for (const saved of record.Images ?? []) {
    try {
      await restoreImage(run, nodeId, saved);
      restored.add(saved.Reference);
    } catch (error) {
      run.signal.throwIfAborted();
      const problem = `the image ${withoutDigest(saved.Reference)} cannot be restored`;
      run.work.options.logger.log("warn", problem, { error: messageOf(error) });
      // Any other image may still be in an engine, or in its registry again.
      if (!clusterImage(saved.Reference)) continue;
      throw new FleetError(
        kindOf(error),
        withCause(
          `${problem}, so nothing was changed; fleet volume restore brings back only the data`,
          error,
        ),
      );
    }
  }
  for (const spec of record.State.Services) {
    if (!restored.has(spec.TaskTemplate?.ContainerSpec?.Image)) await pullImage(run, spec);
  }
}

/** What the stack ran before the restore that began at `Time`. */
const formerRecord = ({ store }: JobRun, Stack: string, Time: string): StackRecord =>
  recordOfFormerState(store, findFormerState(store, { Stack, Time }), []);

/**
 * Pulls a service's image before anything stops. A running app must not be removed for one that
 * cannot start, and it may also be the name server that the pull needs.
 */
async function pullImage(run: JobRun, spec: ServiceSpec): Promise<void> {
  // `nodes` run the service now. The list is empty if no pull is needed or possible this early.
  const { image = "", auth = "", nodes = [] } = imagePull(run.store, spec) ?? {};
  // The cluster serves its own images only to nodes with a task for them. The route has already
  // checked that this one exists.
  if (clusterImage(image)) return;
  const call = ENGINE_IMAGE_CALLS["update-image"];
  const asked = nodes.filter(({ nodeId }) => {
    const node = run.store.get("node", nodeId);
    return node && (takesWork(node) || isAwaited(node));
  });
  try {
    await onAllNodes(
      run,
      asked,
      ({ nodeId }, link) => callWithRetries(link, nodeId, call, { image, auth }),
    );
  } catch (error) {
    run.signal.throwIfAborted();
    // The registry's long error comes last, because a stored sentence is cut at its end.
    const cause = messageOf(error);
    throw new FleetError(
      kindOf(error),
      withCause(
        `${spec.Name} cannot get its image of then, so nothing was changed; to restore without it, run fleet down first`,
        cause,
      ),
    );
  }
}

/** @throws FleetError if neither the cluster nor the repository has the whole image */
function restoreImage(run: JobRun, nodeId: string, saved: SavedImage): Promise<void> {
  return restoreSavedImage(run, saved, async () => {
    await fetchImageFiles(run, nodeId, saved);
    return nodeId;
  });
}

/** Reads the image from the repository. @throws FleetError not-found if a file of it is lost */
export async function fetchImageFiles(
  run: JobRun,
  nodeId: string,
  { Parts }: SavedImage,
): Promise<void> {
  const request = { access: repositoryAccess(run.store), images: [imageId(Parts[0]!.Digest)] };
  const call = STATE_CALLS["backup-images-fetch"];
  const { files, problems } = await callWithRetries(run, nodeId, call, request);
  const needed = Parts.flatMap((part) => [part, ...part.Blobs]);
  if (needed.every(({ Digest }) => files.includes(Digest))) return;
  throw new FleetError("not-found", problems[0] ?? "the repository no longer has it");
}
