/**
 * Takes the snapshots of a backup and "commits" them, after which they count as a backup. If the
 * repository is full, this removes old snapshots and tries once more.
 */
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { JobRun, StepContext } from "../../jobs/job_run.leader.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import { type FinalSnapshots, takeFinalSnapshots } from "./final_snapshots.ts";
import { runCommandsAfter } from "./commands_after.ts";
import { isOfStack } from "../../records/model/data_job.ts";
import { rulesOf } from "../core/backup_rules.ts";
import { saveStackImages } from "./stack_images.ts";
import { writeStackRecord } from "./write_stack_record.ts";
import type { ArgsOf } from "@/src/model/calls/node_call.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import {
  callWithRetries,
  type JobLink,
  onAllNodes,
  retrying,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import { refuseOtherNames } from "@/src/features/volumes/inventory/leader/other_names.ts";
import { stopSaveAndRestart } from "./stopped_snapshots.ts";

/** Snapshots that count as a backup. */
export interface Committed extends FinalSnapshots {
  /** The backup's id. */
  readonly id: string;
  /** The images that no registry serves, and that a stack's backup could not save either. */
  readonly unsavedImages: readonly string[];
}

/**
 * Saves the parts. If the repository is full, frees room and tries once more. Room is also freed
 * after the second failure, so that its data does not stay in the repository.
 */
export async function saveMakingRoom(
  run: StepContext,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<Committed> {
  const repositorySince = repositorySetAt(run);
  for (let attempt = 1;; attempt++) {
    try {
      // A failed attempt lets the stopped tasks start again.
      const wasStopped = attempt === 1 && backup.wasStopped;
      const committed = await saveAndCommit(run, { ...backup, wasStopped }, nodes);
      if (repositorySetAt(run) === repositorySince) return committed;
      throw new FleetError("conflict", "the repository was changed meanwhile: back up again");
    } catch (error) {
      const commandFailures = await runCommandsAfter(run, nodes, { isSaved: false });
      const reasons = new Set([messageOf(error), ...commandFailures]);
      const facts = factsOf(error);
      if (facts?.isRepositoryFull) {
        const tidyProblem = await makeRoom(run, backup, nodes[0]!);
        const hasMadeRoom = tidyProblem === undefined;
        if (hasMadeRoom && attempt === 1) continue;
        if (!hasMadeRoom) reasons.add(tidyProblem);
      }
      throw new FleetError("unavailable", [...reasons].join("; afterwards, "), { facts });
    }
  }
}

/** When the repository was configured. This changes if a person sets another repository. */
function repositorySetAt(run: StepContext): string | undefined {
  return clusterOf(run.store)?.BackupRepository?.Since;
}

async function saveAndCommit(
  run: StepContext,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<Committed> {
  const snapshots = await takeSnapshots(run, backup, nodes);
  const { job, missing } = backup;
  const { parts, state } = snapshots;
  // A backup of single volumes has one snapshot, which needs no record.
  if (!isOfStack(job) || !state) return { ...snapshots, id: parts[0]!.Snapshot, unsavedImages: [] };
  const images = await saveStackImages(run, state);
  const id = await writeStackRecord(run, job, { parts, missing, state, images: images.saved });
  return { ...snapshots, id, unsavedImages: images.unsaved };
}

/** Frees room in a full repository. Returns undefined on success, and otherwise the reason. */
function makeRoom(
  run: StepContext,
  backup: PartsBackup,
  { nodeId, request }: NodeBackup,
): Promise<string | undefined> {
  const { keep, ownHistory } = rulesOf(run.store, backup.job);
  return run.tidy(nodeId, { ...request, keep, ownHistory, isFull: true });
}

/**
 * One attempt to get a backup's snapshots, one from each node: first the live snapshots, and then
 * the final ones at one moment.
 */
async function takeSnapshots(
  run: StepContext,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<FinalSnapshots> {
  // If the tasks are stopped already, a live snapshot would only prolong their pause.
  const prepared = backup.wasStopped
    ? nodes
    : await onAllNodes(run, nodes, (node, link) => takeLiveSnapshot(run, node, link));
  // A freeze is tried again after a temporary failure. A stop is not, to keep the pause short.
  if (backup.stopped.length > 0) return await stopSaveAndRestart(run, backup, prepared);
  return await retrying(run, prepared[0]!.nodeId, () => takeFinalSnapshots(run, backup, prepared));
}

async function takeLiveSnapshot(
  run: JobRun,
  node: NodeBackup,
  link: JobLink,
): Promise<NodeBackup> {
  const { nodeId, stopped } = node;
  const stopsTasks = stopped.length > 0;
  // Both checks come before any task stops. The first refuses data that a task writes to under
  // another name. `quiet: "unused"` has the node refuse containers that the cluster cannot stop.
  if (stopsTasks) await refuseOtherNames(run.work, { nodeId, names: stopped }, link.signal);
  const request: ArgsOf<typeof BACKUP_CALLS["backup-read"]> = stopsTasks
    ? { ...node.request, quiet: "unused" }
    : node.request;
  const parent = await callWithRetries(link, nodeId, BACKUP_CALLS["backup-read"], request);
  return { ...node, parent };
}
