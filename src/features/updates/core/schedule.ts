/** Unattended updates: which stack has its turn, and what it takes. */
import { FleetError } from "../../../base/errors.ts";
import type { ControlContext } from "../../../core/control/context.ts";
import { Transaction } from "../../../core/store/transaction.ts";
import { cronRule } from "../../../model/cron_rule.ts";
import { timeMs, timeText } from "../../../model/meta.ts";
import type { View } from "../../../model/view.ts";
import type { StackUpdates } from "../model/update.ts";
import { specsOf } from "../model/wish.ts";
import { begin, sentence } from "./job.ts";
import { newImages } from "./new_images.ts";
import { versionInUse } from "../../stacks/model/revival.ts";
import { checkUnattended } from "./plan.ts";
import { put, servicesOf } from "./records.ts";
import { jobInTheWay } from "../../../core/control/jobs.ts";

/** A turn that comes later would close the app at a time that nobody has chosen. */
const MAX_LATE_MS = 3 * 3_600_000;

const SCHEDULE = "schedule";

function isDue({ Settings: { Schedule, Zone = "UTC" }, DueAfter }: StackUpdates, nowMs: number) {
  const afterMs = Math.max(timeMs(DueAfter), nowMs - MAX_LATE_MS);
  return Schedule !== undefined && (cronRule(Schedule, Zone).next(afterMs) ?? Infinity) <= nowMs;
}

/** Sorted. None while a schedule updates a stack, because stacks go one at a time. */
export function dueStacks(view: View, nowMs: number): string[] {
  const all = [...view.all("update")];
  if (all.some(({ Job }) => Job?.Author === SCHEDULE && Job.Problem === undefined)) return [];
  return all.filter((one) =>
    !one.Job && isDue(one, nowMs) && !jobInTheWay(view, one.ID, "scheduled")
  )
    .map(({ ID }) => ID).sort();
}

/** An update that cannot begin is recorded as `unchanged`. */
export function beginScheduled(context: ControlContext, stack: string): null {
  const { tx, nowMs } = context;
  if (!dueStacks(tx, nowMs).includes(stack)) return null;
  put(tx, stack, { DueAfter: timeText(nowMs) });
  if (servicesOf(tx, stack).length === 0) return null;
  try {
    const { wish } = newImages(tx, stack, { author: SCHEDULE, nowMs, isUnattended: true });
    if (wish) checkUnattended(tx, stack, specsOf(wish));
    const attempt = new Transaction(tx, nowMs);
    if (wish) begin({ ...context, tx: attempt }, wish, true);
    tx.absorb(attempt);
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    const Failure = { Reason: sentence(error.message) };
    const result = { ID: context.newId(), At: timeText(nowMs), HadData: false, Failure };
    const StackVersion = versionInUse(tx, stack)?.Number;
    put(tx, stack, {
      Last: { ...result, ...(StackVersion && { StackVersion }), Outcome: "unchanged" },
    });
  }
  return null;
}
