/**
 * Reports the stacks whose backup has failed, lacks some data or is overdue, and the restores that
 * are stuck.
 */
import { withCause } from "@/src/base/errors.ts";
import { lateness, oldRepositoryWarning } from "@/src/core/data/jobs/backup_state.ts";
import { nodesOf } from "@/src/core/problems/absent_nodes.ts";
import type { Figure } from "@/src/model/metrics/figure.ts";
import { timeMs } from "@/src/model/meta.ts";
import { action, type Check, fine, type Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import { missingText } from "../../records/model/missing_parts.ts";
import type { StackResult } from "../../records/model/stack_backup.ts";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { areBackupsInDoubt } from "../../records/model/repository_check.ts";
import { backedUp, dueAfter, hasDataToSave } from "./stack_schedules.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataJobs, jobOfStack } from "../../records/model/data_job.ts";

/** Limit for the number of stacks with their own time series. */
const MAX_SERIES = 2_000;

/** Why the stack's backup has failed, is partial or is overdue. Undefined if all is well. */
export function stackTrouble(view: View, stack: string, nowMs: number): string | undefined {
  const { LastBackup, GoodBackup } = view.get("backup", stack) ?? {};
  if (LastBackup?.Problem !== undefined) {
    return withCause("the last backup failed", LastBackup.Problem);
  }
  if (LastBackup?.Missing) return `the last backup ${missingText(LastBackup.Missing)}`;
  const job = jobOfStack(view, stack);
  const isBackupRunning = job?.Kind === "backup" && job.Phase !== "wait";
  if (isBackupRunning) return undefined;
  // `GoodBackup` is the last whole backup. It may be in a repository that is no longer used.
  const overdue = oldRepositoryWarning(view, GoodBackup) ??
    lateness(dueAfter(view, stack, GoodBackup?.At), nowMs);
  if (overdue === undefined) return undefined;
  return hasDataToSave(view, stack) ? overdue : undefined;
}

/** The stuck restores and the troubled backups of all stacks, or a line that all is well. */
export function* stackProblems(view: View, nowMs: number): Iterable<Check> {
  yield* stuckRestores(view);
  const stacks = backedUp(view);
  const problems = stacks.flatMap((stack) => backupProblem(view, stack, nowMs) ?? []);
  yield* problems;
  // The backups are "in doubt" if a check of the repository has failed, or has found damage.
  if (problems.length === 0 && stacks.length > 0 && !areBackupsInDoubt(view)) {
    yield fine("cluster", `backups of stacks are up to date (${stacks.length})`);
  }
}

const subjectOf = (stack: string) => ({ Subject: `stack ${stack}`, Page: `#/stack/${stack}` });

function* stuckRestores(view: View): Iterable<Problem> {
  for (const job of dataJobs(view)) {
    const stack = job.Stack;
    if (stack === undefined || job.Problem === undefined) continue;
    yield {
      ...subjectOf(stack),
      Kind: "stack-restore",
      Severity: "error",
      Title: "A restore is stuck",
      Sentence: withCause("its services stay stopped until its restore has ended", job.Problem),
      WayOut: job.Aside === undefined
        ? `fleet stack restore --backup ${job.Backup} ${stack}`
        : `fleet volume restore ${shellWord(`${job.Parts[0]!.Name}@${job.Aside}`)}`,
      Actions: [action("Restore…", `#/stack/${stack}/restore`)],
    };
  }
}

/** What is wrong with a stack's backups, and how much it matters. */
type Finding = Pick<Problem, "Title" | "Sentence" | "Severity">;

function backupProblem(view: View, stack: string, nowMs: number): Problem | undefined {
  const last = view.get("backup", stack)?.LastBackup;
  const trouble = stackTrouble(view, stack, nowMs);
  const finding = trouble === undefined ? failedSideStep(last) : noWholeBackup(trouble, last);
  if (!finding) return undefined;
  return {
    ...subjectOf(stack),
    Kind: "stack-backup",
    ...finding,
    WayOut: wayOut(view, stack, last),
    ...(last?.Problem !== undefined && {
      Next: {
        Aim: "Mend that. Then, if the app has all its data, back it up",
        Command: `fleet stack backup ${stack}`,
      },
    }),
    Nodes: nodesOf(view, stackDatasets(view, stack).map(({ place }) => place)),
  };
}

function noWholeBackup(Sentence: string, last: StackResult | undefined): Finding {
  const isPartial = last?.Missing && !last.Problem;
  const Title = isPartial ? "A backup lacks some data" : "No new backup";
  return { Sentence, Severity: "warning", Title };
}

/** The data was saved, but the backup's `Note` tells of another step that has failed. */
function failedSideStep(last: StackResult | undefined): Finding | undefined {
  if (last?.Note === undefined) return undefined;
  // `BackupsStay` means that only the removal of old backups has failed, which loses nothing.
  const Severity = last.BackupsStay ? "notice" : "warning";
  return { Sentence: last.Note, Severity, Title: "A step of a backup failed" };
}

/**
 * The usual advice is to list the backups, and not to start one. If the app has lost its data and
 * started empty, a new backup would make that empty state the newest.
 */
function wayOut(view: View, stack: string, last: StackResult | undefined): string {
  const succeededInFormerRepository = !last?.Problem && oldRepositoryWarning(view, last);
  if (succeededInFormerRepository) return `fleet stack backup ${stack}`;
  return `fleet stack backups ${stack}`;
}

/** The metrics about stacks' backups. */
export const stackFigures: readonly Figure[] = [{
  name: "stack_backup_timestamp_seconds",
  help: "Time of the stack's newest whole backup",
  label: "stack",
  values: (view) =>
    backedUp(view).slice(0, MAX_SERIES).map((stack) => [
      stack,
      timeMs(view.get("backup", stack)?.GoodBackup?.At) / 1000 || undefined,
    ]),
}, {
  name: "stack_backup_missing",
  help: "1 if the stack's last backup failed, is partial or is overdue, otherwise 0",
  label: "stack",
  values: (view, nowMs) =>
    backedUp(view).slice(0, MAX_SERIES)
      .map((stack) => [stack, stackTrouble(view, stack, nowMs) ? 1 : 0]),
}];
