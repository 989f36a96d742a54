/** Hands the stored safe updates and rollbacks to a runner, and begins those that are due. */
import { untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { View } from "@/src/model/view.ts";
import { JobRunner } from "@/src/roles/manager/job_runner.ts";
import { dueStacks } from "../core/unattended.ts";
import type { Progress } from "../../job/model/progress.ts";
import type { Job } from "../../job/model/update.ts";
import { type LeaderParts, limits } from "../../job/update_run.leader.ts";
import { type UpdateContext, updateJob } from "./step_work.ts";
import { hasFailedOver } from "../../job/core/records.ts";

const SCHEDULE_POLL_MS = 60_000;

type UpdateJob = ReturnType<typeof storedJobs>[number];

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runUpdates(parts: LeaderParts, leading: AbortSignal): void {
  const { store, clock, logger, perform } = parts;
  const storedJob = ({ stack }: UpdateJob): Job | undefined => store.get("update", stack)?.Job;
  const report = ({ ID: id, stack: name }: UpdateJob, progress: Progress) =>
    perform("update.progress", { name, id, progress });
  new JobRunner<UpdateJob, UpdateContext>({
    clock,
    logger,
    kinds: { update: updateJob },
    records: {
      list: () => storedJobs(store),
      watch: (onChange) => store.onApply(onChange, ["update", "volume"]),
      async noteProblem(listed, problem) {
        const job = storedJob(listed);
        if (job?.Step !== "undo") {
          logger.log("warn", `the update of ${listed.stack} waits: ${problem}`);
        } else if (job.Problem !== problem) await report(listed, { kind: "stuck", problem });
      },
      fail(listed, error) {
        const job = storedJob(listed);
        const kind = job?.IsRollback && job.Step === "undo" ? "untouched" : "given-up";
        return report(listed, { kind, failure: { Reason: messageOf(error) } });
      },
    },
    contextOf: ({ ID, stack, job }, signal) => ({
      ...parts,
      limits,
      watch: parts.jobWatch.of({ ID, Kind: "update" }),
      stack,
      job,
      signal,
      leading,
    }),
  }).start(leading);
  pollSchedules(parts, leading);
}

/** A report, a cancellation or a failover can change a job's step, and so its course. */
function storedJobs(view: View) {
  return [...view.all("update")].flatMap(({ ID: stack, Job: job }) => {
    if (!job) return [];
    const Course = `${job.Step} ${hasFailedOver(view, job)}`;
    const StartedAt = job.StartedAt ?? job.Before.At;
    return [{ ID: job.ID, Kind: "update" as const, StartedAt, Course, stack, job }];
  });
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
