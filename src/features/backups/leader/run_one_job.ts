/** Runs the restores, whose jobs are in the records of their stacks and volumes. */
import { factsOf, messageOf } from "@/src/base/errors.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { beginWith, type JobKind } from "@/src/roles/manager/job_runner.ts";
import type { StepContext } from "../jobs/job_run.leader.ts";
import { type DataJob, isOfStack, type StackJob } from "../records/model/data_job.ts";
import { followDisk } from "../repository/follow_disk.leader.ts";
import { restoreStack } from "../restore/leader/stack_restores.ts";
import { restoreVolume } from "../restore/leader/volume_restores.ts";

/** A restore of several volumes appears once for each. */
export function storedRestores(view: View): DataJob[] {
  const ofStacks = [...view.all("backup")].flatMap(({ ID, Job }) =>
    Job ? { ...Job, Stack: ID } : []
  );
  const ofVolumes = [...view.all("volume")].flatMap(({ ID: Name, Job }) => {
    if (!Job || Job.Stack) return [];
    const { ID, Kind, StartedAt, Phase, NodeID } = Job;
    return { ID, Kind, StartedAt, Phase, Author: "", Parts: [{ Name, NodeID, Slots: [] }] };
  });
  return [...ofStacks, ...ofVolumes];
}

/** @param noteDamage reports that a job could not read its backup */
export const restoreJob = (noteDamage: () => void): JobKind<StepContext, StepContext> => ({
  maxAtOnce: 4,
  open: (context) => context,
  steps: beginWith(async (run: StepContext) => {
    const job = storedRestores(run.store).find(({ ID }) => ID === run.id)!;
    try {
      if (isOfStack(job)) await runStackRestore(run, job);
      else await runVolumeRestore(run, job.Parts[0]!.Name);
    } catch (error) {
      run.signal.throwIfAborted();
      if (factsOf(error)?.isUnread) noteDamage();
      await storeFailure(run, job, error);
    }
  }),
  // The step throws only if the store refuses a write.
  mayFail: () => Promise.resolve(false),
});

async function runVolumeRestore(run: StepContext, name: string): Promise<void> {
  const job = run.store.get("volume", name)!.Job!;
  const begin = { name, id: job.ID, job: { Phase: "run" } } as const;
  if (job.Phase === "wait" && !await run.perform("volume.job-progress", begin)) return;
  // A job with `Aside` needs no repository: it restores data that the node itself has kept.
  if (job.Aside === undefined) await followDisk(run.work, job.NodeID, run.signal);
  await restoreVolume(run, name, job);
}

async function runStackRestore(run: StepContext, job: StackJob): Promise<void> {
  const begin = { name: job.Stack, id: job.ID, job: { Phase: "run" } } as const;
  if (job.Phase === "wait" && !await run.perform("stack.job-progress", begin)) return;
  await followDisk(run.work, job.Parts[0]?.NodeID, run.signal);
  await restoreStack(run, job.Stack, job);
}

async function storeFailure(run: StepContext, job: DataJob, error: unknown): Promise<void> {
  const name = job.Stack ?? job.Parts[0]!.Name;
  // The end of a stack's job would let tasks start on partly replaced data.
  if (isOfStack(job) && run.store.get("backup", name)?.Job?.Replacing) throw error;
  const result = { Problem: messageOf(error) };
  run.work.options.logger.log("warn", "a restore failed", { name, error: result.Problem });
  const reason = factsOf(error)?.isUnread ? "unread" : undefined;
  if (isOfStack(job)) await run.perform("stack.job-ended", { name, id: job.ID, result });
  else await run.perform("volume.job-ended", { name, id: job.ID, result, reason });
}

/** Whether the change can add a job to the queue, or take one out. */
export function concernsJobs(change: Applied): boolean {
  if (change.table !== "volume" && change.table !== "backup") return change.table === "job";
  return (change.object.Job ?? change.previous?.Job) !== undefined;
}
