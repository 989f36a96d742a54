/**
 * The job that backs up a set of parts. A stack's backup also has a record with its version. A new
 * leader begins the backup again.
 */
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { beginWith, type JobKind } from "@/src/roles/manager/job_runner.ts";
import { slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { JobRun, StepContext } from "../../jobs/job_run.leader.ts";
import { dataAmong, type DataJob, isOfStack } from "../../records/model/data_job.ts";
import type { StackResult } from "../../records/model/stack_backup.ts";
import { followDisk } from "../../repository/follow_disk.leader.ts";
import { onRepositoryDisk } from "../../repository/same_disk.calls.ts";
import { rulesOf, uncoveredBy } from "../core/backup_rules.ts";
import { hasToStop } from "../core/service_labels.ts";
import { gapsOf } from "./backup_gaps.ts";
import { lacksOf } from "./backup_lacks.ts";
import { runCommandsAfter } from "./commands_after.ts";
import type { PartsBackup } from "./parts_backup.ts";
import { withPresentFiles } from "./present_files.ts";
import { type Attempt, notesOnUnstoppedTasks, saveSoundParts } from "./sound_parts.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { partsOf } from "@/src/features/volumes/inventory/core/cover.ts";
import { noteFailure } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import { checkCanStartAgain } from "@/src/model/nodes/engine_chains.ts";
import { usersOn } from "@/src/core/data/location/node_tasks.ts";

export const backupJob: JobKind<StepContext, StepContext> = {
  // The keep rules need the repository for themselves.
  maxAtOnce: 1,
  open: (context) => context,
  steps: beginWith(planBackup)
    .followedBy(saveAtOneMoment)
    .followedBy(applyKeepRules)
    .followedBy(storeResult),
};

/** Finds the parts as they are now, because the job may have waited for its turn. */
async function planBackup(run: StepContext): Promise<PartsBackup> {
  const stored = run.job();
  await followDisk(run.work, stored.Parts[0]?.NodeID, run.signal);
  const job = { ...stored, Parts: await presentParts(run, stored) };
  if (isOfStack(job)) await noteBlanks(run, job.Stack);
  const stopped = dataAmong(job, job.Parts).filter((part) => stopsTasksOf(run.store, job, part));
  const wasStopped = job.Phase === "stop";
  if (!wasStopped) {
    const tasks = stopped.flatMap(({ Name, NodeID }) => usersOn(run.store, [Name], NodeID));
    await checkCanStartAgain(run, tasks);
  }
  return {
    job,
    parts: job.Parts,
    missing: job.Missing ?? [],
    stopped,
    wasStopped,
  };
}

async function presentParts(run: StepContext, job: DataJob): Promise<DataJob["Parts"]> {
  if (isOfStack(job)) return await withPresentFiles(run, job.Stack, job.Parts);
  return job.Parts.map((part) => ({ ...part, Slots: slotsOn(run.store, part.Name, part.NodeID) }));
}

/** Whether the backup stops the part's tasks, instead of freezing their containers. */
function stopsTasksOf(view: View, job: DataJob, { Name, NodeID }: StackPart): boolean {
  if (job.Phase !== "stop") return hasToStop(view, [Name], NodeID);
  // An earlier leader has stopped the tasks, so their labels are unknown. The volume's record says
  // on which nodes it has stopped them.
  return reservationOf(view.get("volume", Name))?.Stops?.includes(NodeID) ?? false;
}

interface Saved extends Attempt {
  /** restic's id of the repository that has the backup. */
  readonly repositoryId: string | undefined;
  /** The side steps that have failed. */
  readonly notes: readonly string[];
}

/**
 * Takes the snapshots, stores a stack's record, and runs the containers' closing commands. These are
 * one step, because a full repository repeats them all, and no cancellation may skip the commands.
 */
async function saveAtOneMoment(run: StepContext, planned: PartsBackup): Promise<Saved> {
  const repositoryId = clusterOf(run.store)?.BackupRepository?.ID;
  const attempt = await saveSoundParts(run, planned);
  const notes = [
    ...notesOnUnstoppedTasks(run, attempt.backup),
    ...await runCommandsAfter(run, attempt.nodes, { isSaved: true }),
  ];
  return { ...attempt, repositoryId, notes };
}

interface Tidied extends Saved {
  /** Why the old snapshots stay. */
  readonly tidyProblem: string | undefined;
}

async function applyKeepRules(run: StepContext, saved: Saved): Promise<Tidied> {
  const { job } = saved.backup;
  const rules = rulesOf(run.store, job);
  // A backup by hand after an accident must not displace the good backup of the same day.
  // Empty rules keep every backup.
  const keep = rules.hasSchedule && !job.Scheduled ? {} : rules.keep;
  // All nodes use one repository, so the first does the work that concerns the whole backup.
  const { nodeId, request } = saved.nodes[0]!;
  const tidyProblem = await run.tidy(nodeId, { ...request, keep, ownHistory: rules.ownHistory });
  return { ...saved, tidyProblem };
}

/** Ends the job with the backup's figures, and with what the backup lacks. */
async function storeResult(run: StepContext, tidied: Tidied): Promise<void> {
  const { backup, nodes, committed, repositoryId, notes, tidyProblem } = tidied;
  const { id, parts, At, Bytes, Added, PauseMs } = committed;
  const { nodeId, request } = nodes[0]!;
  const uncovered = uncoveredBy(run.store, backup.job);
  const gaps = await gapsOf(run.work, { id, nodeId, request, uncovered }, run.signal);
  // Data on the repository's own disk would be lost with its backup, so the result names it.
  const sameDisk = await onRepositoryDisk(run, request.access.url, nodes, run.signal);
  const ofStack = await stackFacts(run, tidied, namesOf(uncovered));
  run.signal.throwIfAborted();
  const note = notes.concat(tidyProblem ?? []).join("; ");
  const hasOnlyTidyFailed = tidyProblem !== undefined && notes.length === 0;
  const result = {
    Backup: id,
    At,
    Bytes,
    Added,
    PauseMs,
    ...gaps,
    ...ofStack,
    ...(sameDisk.length > 0 && { SameDisk: sameDisk }),
    ...(repositoryId && { Repository: repositoryId }),
    ...(backup.missing.length > 0 && { Missing: backup.missing }),
    ...(note && { Note: note }),
    ...(hasOnlyTidyFailed && { BackupsStay: true }),
  };
  await run.perform("job.ended", { id: run.id, result, parts });
}

/** The fields of the result that only a stack's backup has. */
async function stackFacts(
  run: StepContext,
  { backup: { job }, committed }: Attempt,
  uncovered: readonly string[],
): Promise<Partial<StackResult>> {
  const { state, unsavedImages: images } = committed;
  if (!isOfStack(job) || !state) return {};
  // The data that the backup lacks although no person has excluded it.
  const known = [...job.LeftOut ?? [], ...namesOf(job.Parts)];
  const elsewhere = uncovered.filter((name) => !known.includes(name));
  const parts = [...committed.parts, ...job.Parts];
  const lacks = await lacksOf(run, { stack: job.Stack, state, parts, named: uncovered, images });
  return {
    ...(state.Version && { StackVersion: state.Version.Number }),
    ...(state.Services.length === 0 && { WasDown: true }),
    ...(elsewhere.length > 0 && { Elsewhere: elsewhere }),
    ...(lacks.length > 0 && { Lacks: lacks }),
  };
}

/**
 * Notes the owners of the data that a stack's backup leaves out, so that a restore can make it.
 * Data whose node does not answer keeps the blank that an earlier backup has noted.
 */
async function noteBlanks(run: JobRun, name: string): Promise<void> {
  const { store } = run;
  const { Exclude = [], Blanks = [] } = store.get("backup", name) ?? {};
  const excluded = partsOf(store, name)
    .filter(({ Name, NodeID }) => Exclude.includes(Name) && isReady(store, NodeID));
  if (excluded.length === 0) return;
  const byName = new Map<string, Blank>(Blanks.map((blank) => [blank.Name, blank]));
  for (const [nodeId, parts] of Map.groupBy(excluded, ({ NodeID }) => NodeID)) {
    const request = { names: parts.map(({ Name }) => Name) };
    try {
      const read = await callNode(run, nodeId, BACKUP_CALLS["backup-blanks"], request, run);
      for (const blank of read) byName.set(blank.Name, blank);
    } catch (error) {
      run.signal.throwIfAborted();
      noteFailure(run.work.options, "a node did not name the owners of excluded data", error);
    }
  }
  const blanks = [...byName.values()].filter(({ Name }) => Exclude.includes(Name));
  await run.perform("stack.blanks", { name, blanks });
}
