/**
 * The problems that safe updates add to `fleet doctor`, the dashboard and notifications: an undo
 * that is stuck, an update that has failed, and an update whose checkpoint lacked some data.
 */
import { withCause } from "@/src/base/errors.ts";
import type { Action, NextStep } from "@/src/model/app_verdict.ts";
import type { Problem } from "@/src/model/problem.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { takenDownMs, versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { excludeFlags, unaccepted } from "@/src/features/backups/save/uncovered.model.ts";
import {
  KEPT_DAYS,
  type StackUpdates,
  updateJobOf,
  type UpdateResult,
} from "../../job/model/update.ts";
import { logLines, resultText } from "../../job/model/update_texts.ts";
import { servicesOf } from "../../job/core/records.ts";
import { lastResult } from "./update_status.ts";

const FAILURES = {
  unchanged: {
    Title: "An update did not begin",
    wayOut: "mend that, and deploy again or run fleet stack update",
  },
  undone: {
    Title: "An update was undone",
    wayOut:
      "no schedule tries these images again; to try again, deploy a mended file or run fleet stack update",
  },
  failed: {
    Title: "An update has failed",
    wayOut: "deploy a version that works, or run fleet stack restore",
  },
} as const;

export function* updateProblems(view: View, nowMs: number): Iterable<Problem> {
  for (const record of view.all("update")) {
    const job = updateJobOf(view, record.ID);
    if (job) {
      if (job.Problem) yield stuckProblem(record.ID, job.Problem);
      continue;
    }
    const result = lastResult(view, record);
    if (!result || !isCurrent(view, record.ID, result, nowMs)) continue;
    // After an undo, `NotBack` without a reason means that the old version is still starting. The
    // problem waits for the end of that start, so that people get one message and not two.
    const isOldVersionStarting = result.NotBack && !result.NotBack.Reason;
    if (isOldVersionStarting) continue;
    const problem = resultProblem(record, result);
    if (problem) yield problem;
  }
}

/** A result is listed for a week at most, and only until the next version or `fleet down`. */
function isCurrent(view: View, stack: string, result: UpdateResult, nowMs: number): boolean {
  const endedMs = timeMs(result.At);
  if (endedMs + KEPT_DAYS * 24 * 3_600_000 < nowMs) return false;
  if (versionInUse(view, stack)?.Number !== result.StackVersion) return false;
  const wasTakenDown = takenDownMs(view, stack) > endedMs && servicesOf(view, stack).length === 0;
  return !wasTakenDown;
}

const aboutStack = (stack: string) => ({ Subject: `stack ${stack}`, Page: `#/stack/${stack}` });

const actionOn = (Stack: string, Label: string, dialog: string): Action => (
  { Label, Page: `#/stack/${Stack}/${dialog}`, Role: "deployer", Stack }
);

function stuckProblem(stack: string, reason: string): Problem {
  return {
    ...aboutStack(stack),
    Kind: "update-stuck",
    Severity: "error",
    Title: "A way back is stuck",
    Sentence: withCause("it stays closed, because its checkpoint cannot be restored", reason),
    WayOut: `mend that; or fleet stack cancel ${stack} gives up, and removes its services`,
    Actions: [actionOn(stack, "Give up…", "cancel")],
  };
}

/** The problem with an update or rollback that has ended, or undefined if all went well. */
function resultProblem(record: StackUpdates, result: UpdateResult): Problem | undefined {
  const { Outcome, Failure } = result;
  // These endings are what a person wanted, so only missing data is a problem.
  if (result.Cancelled || Outcome === "updated" || Outcome === "rolled-back") {
    return uncoveredProblem(record, result);
  }
  const { Title, wayOut } = FAILURES[Outcome];
  const needsFile = result.FromFile === true && Outcome !== "failed";
  return {
    ...aboutStack(record.ID),
    Kind: "update-failed",
    Title,
    WayOut: needsFile ? "to try again, deploy a mended file" : `${wayOut} ${record.ID}`,
    ...(Outcome !== "failed" && !result.NotBack && { Next: retryStep(record.ID, needsFile) }),
    Severity: Outcome === "failed" || result.NotBack ? "error" : "warning",
    Sentence: resultText(result),
    ...(Failure && { Cause: Failure.Reason }),
    Log: logLines(result),
    Actions: [actionOn(record.ID, "Edit…", "edit")],
  };
}

function retryStep(stack: string, needsFile: boolean): NextStep {
  if (!needsFile) {
    const Aim = "To try again, deploy a mended file, or type";
    return { Aim, Command: `fleet stack update ${stack}` };
  }
  const Aim = "To try again, deploy a mended file. To see what has failed";
  return { Aim, Command: `fleet stack update --status ${stack}` };
}

/** Data that the checkpoint lacked, unless the person has excluded it since. */
function uncoveredProblem(record: StackUpdates, result: UpdateResult): Problem | undefined {
  const missing = unaccepted(result.Uncovered)
    .filter(({ Name }) => !record.Settings.Exclude?.includes(Name));
  if (missing.length === 0 || result.Outcome === "unchanged") return undefined;
  return {
    ...aboutStack(record.ID),
    Kind: "update-uncovered",
    Title: "An update did not cover all data",
    Severity: result.Outcome === "updated" ? "notice" : "warning",
    Sentence: resultText(result),
    WayOut: `to accept that: fleet stack update ${excludeFlags(missing)} ${record.ID}`,
    Actions: [actionOn(record.ID, "Settings…", "update-settings")],
  };
}
