/** Converts the checkpoints of earlier releases, and the jobs that an upgrade has cut off. */
import type { Migration } from "@/src/core/control/migrations.ts";
import { guessedPast } from "@/src/core/orchestrator/old_records.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { hadEnded, type PastTask } from "@/src/model/tasks/past_task.ts";
import type { View } from "@/src/model/view.ts";
import type { Checkpoint, UnconvertedJob } from "../model/update.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/**
 * A rollback of 0.3.0 has no `StartedAt`. In its first step it has changed nothing, so it begins
 * anew. Later, its nodes have journals under another time, and the job stays as it is.
 */
export const rollbackMigration: Migration = {
  to: 8,
  table: "update",
  convert(tx, record) {
    const { Job } = record;
    if (!Job?.IsRollback || Job.StartedAt || Job.Step !== "prepare") return;
    tx.update("update", { ...record, Job: { ...Job, StartedAt: timeText(tx.nowMs) } });
  },
};

/** A checkpoint of 0.3.0 does not list the tasks that had ended. */
export const pastMigration: Migration = {
  to: 8,
  table: "update",
  convert(tx, record) {
    const { Checkpoint, Job } = record;
    if (Checkpoint && lacksPast(Checkpoint)) {
      tx.update("update", { ...record, Checkpoint: withGuess(tx, Checkpoint) });
    } else if (Job && hasTakenCheckpoint(Job) && lacksPast(Job.Before)) {
      const Before = withGuess(tx, Job.Before, Job.IsRollback ? undefined : Job.Working);
      tx.update("update", { ...record, Job: { ...Job, Before } });
    }
  },
};

/** Up to 0.7.0, a stack's record had its job. This runs last, because the others read it there. */
export const jobMigration: Migration = {
  to: 8,
  table: "update",
  convert(tx, { Job, ...record }) {
    if (!Job) return;
    const { IsRollback, ...job } = Job;
    tx.update("update", record);
    putJob(tx, { ...job, Kind: IsRollback ? "rollback" : "update", Stack: record.ID });
  },
};

const lacksPast = ({ Past, GuessedPast }: Checkpoint): boolean => !Past && !GuessedPast;

/** An update in an earlier step will record the past itself. */
const hasTakenCheckpoint = ({ IsRollback, Step }: UnconvertedJob): boolean =>
  IsRollback || Step === "judge" || Step === "undo";

/**
 * @param running the services that ran at the checkpoint, if a running update knows them. The others
 * had ended, although the update may be running them again.
 */
function withGuess(view: View, checkpoint: Checkpoint, running?: readonly string[]): Checkpoint {
  const { Services, StoppedAt } = checkpoint;
  const ended = Services.filter(({ Name }) => running && !running.includes(Name!))
    .map(({ Name }): PastTask => ({ Service: Name!, State: "complete" }));
  const GuessedPast = guessedPast(view, Services, timeMs(StoppedAt), ended)
    .filter((task) => !hadEnded(task) || !running?.includes(task.Service));
  return { ...checkpoint, GuessedPast };
}
