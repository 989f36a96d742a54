/**
 * Safe updates on a schedule, without a person. The leader asks once a minute which stacks are due,
 * and begins an update to the newer images for one stack at a time.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { cronRule } from "@/src/model/services/cron_rule.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { type StackUpdates, updateJobs } from "../../job/model/update.ts";
import { specsOf } from "../../job/model/held_deployment.ts";
import { beginUpdate } from "./begin_job.ts";
import { changeRecord, servicesOf, shortSentence } from "../../job/core/records.ts";
import { newImages } from "./new_images.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { checkUnattended } from "../../job/core/covered_data.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { isStoppedAtEngine } from "@/src/model/containers/engine_stop.ts";

/** An update that is later than this is skipped: it would close the app at a time nobody chose. */
const MAX_LATE_MS = 3 * 3_600_000;

/**
 * People's backup scripts often run `docker stop`, and start the container again afterwards. A
 * scheduled update waits this long for that start.
 */
const BACKUP_MS = 2 * 3_600_000;

/** The author of a scheduled update. */
const SCHEDULE = "schedule";

/** The tasks whose containers somebody has stopped directly at the Docker Engine. */
const stoppedTasks = (view: View, stack: string): Task[] =>
  servicesOf(view, stack)
    .flatMap((service) => [...view.tasksOfService(service.ID)])
    .filter(isStoppedAtEngine);

const mayBeInBackup = (view: View, stack: string, nowMs: number): boolean =>
  stoppedTasks(view, stack).some((task) => nowMs - timeMs(task.Status.StoppedAt) < BACKUP_MS);

function isDue(record: StackUpdates, nowMs: number): boolean {
  const { Schedule, Zone = "UTC" } = record.Settings;
  if (Schedule === undefined) return false;
  const afterMs = Math.max(timeMs(record.DueAfter), nowMs - MAX_LATE_MS);
  const dueMs = cronRule(Schedule, Zone).next(afterMs);
  return dueMs !== undefined && dueMs <= nowMs;
}

/** The stacks whose scheduled update can begin now, sorted by name. */
export function dueStacks(view: View, nowMs: number): string[] {
  // Stacks are updated one at a time, but a stuck job does not block the others.
  if (updateJobs(view).some((job) => job.Author === SCHEDULE && job.Problem === undefined)) {
    return [];
  }
  return [...view.all("update")]
    .filter((record) => isDue(record, nowMs))
    .map((record) => record.ID)
    .filter((stack) => !jobInTheWay(view, stack, "scheduled") && !mayBeInBackup(view, stack, nowMs))
    .sort();
}

/**
 * Begins the stack's scheduled update if it is due and there is a newer image. In any case, the
 * stack is then not due until the schedule's next time. If the update is refused, the reason is
 * stored as a result with the outcome `unchanged`.
 */
export function beginScheduled(context: ControlContext, stack: string): null {
  const { tx, nowMs } = context;
  if (!dueStacks(tx, nowMs).includes(stack)) return null;
  changeRecord(tx, stack, { DueAfter: timeText(nowMs) });
  if (servicesOf(tx, stack).length === 0) return null;
  try {
    maybeBeginUpdate(context, stack);
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    recordRefusal(context, stack, error.message);
  }
  return null;
}

/** Does nothing if the stack has no newer image to take. */
function maybeBeginUpdate(context: ControlContext, stack: string): void {
  const { tx, nowMs } = context;
  const { order } = newImages(tx, stack, { author: SCHEDULE, nowMs, isUnattended: true });
  if (!order) return;
  const stopped = stoppedTasks(tx, stack)[0]?.ServiceAnnotations?.Name;
  if (stopped) {
    throw new FleetError(
      "conflict",
      `${stopped} is stopped at the engine, and an update would start it: use "fleet start ${stopped}" or "fleet stop ${stopped}"`,
    );
  }
  checkUnattended(tx, stack, specsOf(order));
  // A nested transaction, so that a refusal leaves no half-made job behind.
  const attempt = new Transaction(tx, nowMs);
  beginUpdate({ ...context, tx: attempt }, order, true);
  tx.absorb(attempt);
}

function recordRefusal(context: ControlContext, stack: string, reason: string): void {
  const { tx, nowMs } = context;
  const StackVersion = versionInUse(tx, stack)?.Number;
  changeRecord(tx, stack, {
    Last: {
      ID: context.newId(),
      At: timeText(nowMs),
      HadData: false,
      Failure: { Reason: shortSentence(reason) },
      ...(StackVersion && { StackVersion }),
      Outcome: "unchanged",
    },
  });
}
