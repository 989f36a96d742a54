/**
 * Converts the records of earlier releases when they are read. One of 0.3.0 does not list the tasks
 * that had ended, and one up to 0.7.0 has no blanks.
 */
import { guessedPast } from "@/src/core/orchestrator/old_records.ts";
import { timeMs } from "@/src/model/meta.ts";
import { hadEnded, type PastTask } from "@/src/model/tasks/past_task.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { mayFinish } from "@/src/model/tasks/task_endings.ts";
import type { View } from "@/src/model/view.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { StackBackup, StackRecord } from "../model/stack_backup.ts";
import { blanksOfStack } from "./blanks.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { jobOfStack, type StackJob } from "../model/data_job.ts";

interface ConvertedRecord {
  readonly record: StackRecord;
  /** The job stores this guess, because the tasks that it rests on go with the restore. */
  readonly guessedPast?: readonly PastTask[];
  readonly warnings: readonly string[];
}

/** For the plan of a restore. @param record has the paths of today */
export function convertRecord(
  view: View,
  record: StackRecord,
  backup: Pick<StackBackup, "Time">,
): ConvertedRecord {
  const { Services, Past } = record.State;
  if (Past) return { record: completed(view, record, Past), warnings: [] };
  const ofStuckJob = jobOfStack(view, record.Stack)?.Past;
  const guess = guessedPast(view, Services, timeMs(backup.Time), ofStuckJob);
  const warnings = warnOfRepeats(view, Services, guess);
  return { record: completed(view, record, guess), guessedPast: guess, warnings };
}

/** For a running restore. A job that 0.3.0 has begun has no guess. */
export function recordOfJob(view: View, record: StackRecord, job: StackJob): StackRecord {
  const { Services, Past } = record.State;
  return completed(
    view,
    record,
    Past ?? job.GuessedPast ?? guessedPast(view, Services, 0, job.Past),
  );
}

/** The present blanks stand in for those that the record lacks. */
function completed(view: View, record: StackRecord, Past: readonly PastTask[]): StackRecord {
  const { Stack, State, LeftOut } = record;
  const Blanks = record.Blanks ??
    blanksOfStack(view, Stack).filter(({ Name }) => LeftOut.includes(Name));
  return { ...record, State: { ...State, Past }, Blanks };
}

/** The output is the only mark of a restore that 0.3.0 and 0.4.0 have stored in a version. */
export const isFromBackup = ({ Output }: Version): boolean =>
  /^Version \d+, from backup /.test(Output);

/** Warns of services that start again although they may have finished before the backup. */
function warnOfRepeats(
  view: View,
  specs: readonly ServiceSpec[],
  past: readonly PastTask[],
): string[] {
  const mayRunTwice = (spec: ServiceSpec): boolean => {
    // Only a service that is not always restarted can finish, and a stopped one does not start.
    if (!mayFinish(spec) || isStopped(spec)) return false;
    const existsNow = view.byName("service", spec.Name!) !== undefined;
    if (existsNow) return false;
    const countsAsEnded = past.some((task) => task.Service === spec.Name && hadEnded(task));
    return !countsAsEnded;
  };
  return specs.filter(mayRunTwice).map(({ Name }) =>
    `this older backup does not say whether ${Name} had finished, so it starts: fleet volume restore brings back only the data`
  );
}
