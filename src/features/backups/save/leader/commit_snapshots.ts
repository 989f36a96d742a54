/**
 * Takes the snapshots of a backup and "commits" them, after which they count as a backup. If the
 * repository is full, this removes old snapshots and tries once more.
 */
import { factsOf, FleetError, messageOf } from "@/src/base/errors.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { StepContext } from "../../jobs/job_run.leader.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import { takeSnapshots } from "./take_snapshots.ts";
import type { FinalSnapshots } from "./final_snapshots.ts";
import { runCommandsAfter } from "./commands_after.ts";
import { isOfStack } from "../../records/model/data_job.ts";
import { rulesOf } from "../core/backup_rules.ts";
import { saveStackImages } from "./stack_images.ts";
import { writeStackRecord } from "./write_stack_record.ts";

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
