/**
 * The job that restores a set of parts. A stack's restore also brings back its version. The job can
 * fail or be cancelled until it stores `Replacing`. Afterwards it ends only when all data is in
 * place, or when all nodes confirm that they have changed nothing.
 */
import { checkPortsOfRestore } from "@/src/features/stacks/placement/taken_ports.calls.ts";
import { timeMs } from "@/src/model/meta.ts";
import { beginWith, type JobKind } from "@/src/roles/manager/job_runner.ts";
import { refuseOtherNames } from "@/src/features/volumes/inventory/leader/other_names.ts";
import { onAllNodes, whenStackStopped } from "@/src/features/volumes/jobs/job_link.calls.ts";
import {
  FinalSteps,
  isUntouchedOnNodes,
} from "@/src/features/volumes/replace/calls/final_steps.ts";
import { dropStaged, replaceOnNodes } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { keptNote, unrestoredNames } from "@/src/features/volumes/replace/model/old_data_words.ts";
import type { NodeShare, PartResult } from "@/src/features/volumes/replace/model/replacement.ts";
import type { StepContext } from "../../jobs/job_run.leader.ts";
import { type DataJob, isOfStack } from "../../records/model/data_job.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { unrestoredField } from "../../records/model/unrestored.ts";
import { followDisk } from "../../repository/follow_disk.leader.ts";
import { restoreShares } from "../core/restore_shares.ts";
import { bringImages, recordToRestore } from "./saved_stack.ts";
import { prepareServices } from "./start_services.ts";
import { checkCanStartAgain } from "@/src/model/nodes/engine_chains.ts";
import { usersOn } from "@/src/core/data/location/node_tasks.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";

/** What one leader remembers between its attempts. */
interface Restore extends StepContext {
  readonly finalSteps: FinalSteps;
  /** Each node with the request for its data, as of the last attempt. */
  shares: readonly NodeShare[];
  /** False once any leader may have changed some data. */
  isUntouched: boolean;
  /** What a stack ran at its backup. */
  record?: StackRecord;
}

export const restoreJob: JobKind<StepContext, Restore> = {
  maxAtOnce: 4,
  open: (context) => ({
    ...context,
    finalSteps: new FinalSteps(),
    shares: [],
    isUntouched: !context.job().Replacing,
  }),
  steps: beginWith(planRestore)
    .followedBy(stageData)
    .followedBy(stopTasks)
    .followedBy(replaceData)
    .followedBy(startAgain),
  mayFail,
  close: dropStagedData,
};

/** Gets a stack's record and images while the app still runs, and builds the nodes' requests. */
async function planRestore(run: Restore): Promise<void> {
  const job = run.job();
  // Set-aside data needs no repository, because the node itself has kept it.
  const usesRepository = job.Backup !== undefined || job.Parts.some(({ Snapshot }) => Snapshot);
  if (usesRepository) await followDisk(run.work, job.Parts[0]?.NodeID, run.signal);
  await clearReplacingIfUntouched(run);
  if (!isStaged(job)) await checkCanStartAgain(run, tasksToStop(run.store, job));
  if (isOfStack(job)) {
    run.record ??= await recordToRestore(run, job);
    if (!isStaged(job)) {
      const nodeIds = job.Parts.map(({ NodeID }) => NodeID);
      await checkPortsOfRestore(run, run.record.State.Services, nodeIds);
      await bringImages(run, job, run.record);
    }
  }
  // Each attempt builds the requests anew, because a person can mend the repository's address.
  const parts = job.Parts.map((part) => ({ Time: job.Aside, ...part }));
  run.shares = restoreShares(run.store, parts, job, job.Stack);
}

function tasksToStop(view: View, { Stack, Parts }: DataJob): Task[] {
  if (Stack === undefined) {
    return Parts.flatMap(({ Name, NodeID }) => usersOn(view, [Name], NodeID));
  }
  return servicesOf(view, Stack).flatMap(({ ID }) => [...view.tasksOfService(ID)]);
}

const isStaged = (job: DataJob): boolean => job.Bytes !== undefined;

/** The nodes fetch the data while the tasks run, and do not put it in place yet. Returns its size. */
async function stageData(run: Restore): Promise<number> {
  const { Bytes } = run.job();
  if (Bytes !== undefined) return Bytes;
  // The restore is refused if a running task writes to the same files under another name.
  await onAllNodes(run, run.shares, ({ nodeId, request }, { signal, stack }) => {
    const names = request.parts.map(({ name }) => name);
    const spared = (request.ofOtherApps ?? []).filter(({ isLost }) => !isLost)
      .map(({ name, inner }) => name + inner);
    return refuseOtherNames(run.work, { nodeId, names, spared, ...(stack && { stack }) }, signal);
  });
  const staged = await replaceOnNodes(run, "stage", run.shares);
  return staged.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** The stored phase ends the tasks. */
async function stopTasks(run: Restore, Bytes: number): Promise<void> {
  const job = run.job();
  const isDone = isStaged(job) && job.Phase !== "run";
  if (!isDone) await run.storeProgress({ Phase: "stop", Bytes });
}

/** The nodes fetch the rest and swap the files. Repeats if a node has lost what it had fetched. */
async function replaceData(run: Restore): Promise<readonly PartResult[]> {
  if (run.job().Phase === "start") return [];
  const onDataChanged = (): void => {
    run.isUntouched = false;
  };
  while (true) {
    // Services without data of their own write to the others, so their tasks must end too.
    if (run.stack !== undefined) await whenStackStopped(run);
    if (!run.job().Replacing) {
      // `complete` fetches the rest. The job can still be cancelled during this step.
      await run.finalSteps.complete(run, run.shares);
      await run.storeProgress({ Replacing: true });
    }
    throwIfEnded(run);
    const results = await run.finalSteps.replace(run, run.shares, onDataChanged);
    if (results) return results;
    // A node may have lost the fetched data, and no node has changed anything yet.
    await run.storeProgress({ Replacing: false });
  }
}

/** A cancellation may have been stored just before `Replacing`. Reading the job then throws. */
function throwIfEnded(run: Restore): void {
  run.job();
}

/**
 * Ends the job, which lets the tasks start. A stack's services are first removed, and those of the
 * backup are created. So no task meets data of another version, and no update can roll back to one.
 */
async function startAgain(run: Restore, results: readonly PartResult[]): Promise<void> {
  const { Stack, Phase, Bytes = 0, Unrestored: leftByPlan = [] } = run.job();
  const gaps = {
    // A note says if some data was not restored, or some old files were not kept.
    ...keptNote(results),
    ...unrestoredField([...leftByPlan, ...unrestoredNames(results)]),
  };
  // Storing the phase `start` removes the present services.
  if (Stack !== undefined && Phase !== "start") {
    await run.storeProgress({ ...gaps, Phase: "start" });
  }
  const job = run.job();
  const ofStack = isOfStack(job) ? await prepareServices(run, job, run.record!) : undefined;
  const PauseMs = Math.max(0, run.clock.now() - timeMs(job.StoppedAt));
  const result = { Bytes, PauseMs, ...gaps, ...ofStack?.result };
  await run.perform("job.ended", { ...ofStack, id: run.id, result });
}

/** A restore that may have replaced only some of its data is tried again instead. */
async function mayFail(run: Restore): Promise<boolean> {
  // If this fails, the next attempt asks the nodes again.
  await clearReplacingIfUntouched(run).catch(() => {});
  const job = run.job();
  if (!job.Replacing) return true;
  // The end of a stack's job would remove its services.
  if (isOfStack(job)) return false;
  // A container may have started on untouched data, and a waiting job would replace the data
  // whenever that container stops. A job whose node was removed can never finish.
  return run.isUntouched || !run.store.get("node", job.Parts[0]!.NodeID);
}

/** Clears `Replacing` if all nodes confirm that they changed nothing. The job can then fail. */
async function clearReplacingIfUntouched(run: Restore): Promise<void> {
  const { Replacing, Phase, Parts, StartedAt } = run.job();
  if (!Replacing || Phase !== "stop") return;
  if (await isUntouchedOnNodes(run, Parts, StartedAt)) {
    await run.storeProgress({ Replacing: false });
  }
}

/** The fetched data stays only for the next leader. It also goes after a cancellation. */
function dropStagedData(run: Restore): void {
  if (run.leading.aborted) return;
  dropStaged({ ...run, signal: run.leading, watch: undefined }, run.shares);
}
