/** Hands the stored safe updates and rollbacks to a runner, and begins those that are due. */
import { untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { JobRunner } from "@/src/roles/manager/job_runner.ts";
import { dueStacks } from "../core/unattended.ts";
import type { Progress } from "../../job/model/progress.ts";
import { type Job, updateJobOf } from "../../job/model/update.ts";
import { type LeaderParts, limits } from "../../job/update_run.leader.ts";
import { type UpdateContext, updateJob } from "./step_work.ts";
import { hasFailedOver } from "../../job/core/records.ts";

const SCHEDULE_POLL_MS = 60_000;

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runUpdates(parts: LeaderParts, leading: AbortSignal): void {
  const { store, clock, logger, perform } = parts;
  const storedJob = ({ Stack }: Job): Job | undefined => updateJobOf(store, Stack);
  const report = ({ ID: id, Stack: name }: Job, progress: Progress) =>
    perform("update.progress", { name, id, progress });
  new JobRunner<Job["Kind"], UpdateContext>({
    store,
    clock,
    logger,
    kinds: { update: updateJob, rollback: updateJob },
    // A report, a cancellation or a failover can change a job's step.
    courseOf: (view, job) => `${job.Step} ${hasFailedOver(view, job)}`,
    contextOf: (job, signal) => ({
      ...parts,
      limits,
      watch: parts.jobWatch.of(job),
      stack: job.Stack,
      job,
      signal,
      leading,
    }),
    async noteProblem(listed, problem) {
      const job = storedJob(listed);
      if (job?.Step !== "undo") {
        logger.log("warn", `the update of ${listed.Stack} waits: ${problem}`);
      } else if (job.Problem !== problem) await report(listed, { kind: "stuck", problem });
    },
    fail(listed, error) {
      const job = storedJob(listed);
      const kind = job?.Kind === "rollback" && job.Step === "undo" ? "untouched" : "given-up";
      return report(listed, { kind, failure: { Reason: messageOf(error) } });
    },
  }).start(leading);
  pollSchedules(parts, leading);
}

/** Begins the scheduled updates that are due, once a minute. */
function pollSchedules({ store, clock, logger, perform }: LeaderParts, leading: AbortSignal): void {
  const beginDue = async () => {
    for (const name of dueStacks(store, clock.now())) await perform("update.schedule", { name });
  };
  let cancelTimer = () => {};
  const setTimer = () => {
    cancelTimer = clock.after(untilBeat(clock, SCHEDULE_POLL_MS), () => {
      beginDue().catch((error) => logger.log("warn", `no update has begun: ${messageOf(error)}`));
      setTimer();
    });
  };
  leading.addEventListener("abort", () => cancelTimer());
  setTimer();
}
