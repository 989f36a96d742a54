/**
 * The control methods of safe updates: begin an update or a rollback, change a stack's settings,
 * and report progress. Each step reports what it has done on the nodes, and `advance`
 * turns each report into the job's next step.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import { cronRule } from "@/src/model/services/cron_rule.ts";
import { timeText } from "@/src/model/meta.ts";
import { trialChanges } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import type { Finding } from "@/src/features/stacks/records/model/finding.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { isRollback, type Job, updateJobOf, type UpdateSettings } from "../../job/model/update.ts";
import { beginTrial } from "./begin_trial.ts";
import { endPreparation, nextToStop } from "./steps.ts";
import { openEarly } from "../../job/core/early_opening.ts";
import { endJob } from "../../job/core/end_job.ts";
import { beginRollback, beginUpdate } from "./begin_job.ts";
import { beginUndo, finishUndo } from "../../undo/core/undo_steps.ts";
import {
  changeRecord,
  checkpointHooks,
  servicesOf,
  setHold,
  shortSentence,
} from "../../job/core/records.ts";
import { checkIsNoClone } from "@/src/model/stacks/clone.ts";
import { beginScheduled } from "./unattended.ts";
import type { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Progress } from "../../job/model/progress.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/** The steps in which each report is valid. A report that comes late is ignored. */
const STEPS: Readonly<Record<Progress["kind"], readonly Job["Step"][]>> = {
  "prepared": ["prepare"],
  "some-stopped": ["stop"],
  "saved": ["stop"],
  "given-up": ["prepare", "stop"],
  "healthy": ["judge"],
  "passed": ["judge"],
  "rejected": ["judge"],
  "left": ["judge"],
  "stuck": ["undo"],
  "untouched": ["undo"],
  "interrupted": ["undo"],
  "restored": ["undo"],
};

interface Methods {
  /** Begins a safe update that changes only digests. */
  "update.begin": { args: DeploymentOrder; result: { id: string } };
  /** Begins the stack's scheduled update, if it is due. */
  "update.schedule": { args: { name: string }; result: null };
  /**
   * Begins a rollback, which brings back the checkpoint of the last update. `overwrite` allows it
   * to delete the present data if the disk has no room to keep that.
   */
  "update.roll-back": { args: { name: string; overwrite?: boolean }; result: { id: string } };
  /** Reports on the job `id`. Does nothing if the job has left the step that the report is for. */
  "update.progress": { args: { name: string; id: string; progress: Progress }; result: null };
  /**
   * Changes the given settings, and keeps the others. An empty `Schedule` ends unattended updates.
   * `settings.Exclude` adds to the data that checkpoints leave out, and `include` removes from it.
   */
  "update.set": {
    args: { name: string; settings: UpdateSettings; include?: readonly string[] };
    result: null;
  };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const updateMethods: Handlers<keyof Methods> = {
  "update.begin": (context, order) => beginUpdate(context, order, true),
  "update.schedule": (context, { name }) => beginScheduled(context, name),
  "update.roll-back": (context, args, asker) => beginRollback(context, args, asker),
  "update.progress"(context, { name, id, progress }) {
    const job = updateJobOf(context.tx, name);
    if (job?.ID === id && STEPS[progress.kind].includes(job.Step)) {
      advance(context, name, job, progress);
    }
    return null;
  },
  "update.set": (context, args) => changeSettings(context, args),
};

function changeSettings(
  { tx, nowMs }: ControlContext,
  { name, settings, include = [] }: ControlArgs<"update.set">,
): null {
  const specs = servicesOf(tx, name).map(({ Spec }) => Spec);
  if (specs.length === 0 && !storedStack(tx, name)) {
    throw new FleetError("not-found", `there is no stack ${name}: see fleet stack ls`);
  }
  if (settings.Schedule) checkIsNoClone(tx, name, "runs no schedule");
  const old = tx.get("update", name)?.Settings ?? {};
  const { coverOf, changedExclusions } = checkpointHooks(tx);
  const change = { old: old.Exclude ?? [], exclude: settings.Exclude ?? [], include };
  const Exclude = changedExclusions(tx, name, coverOf(tx, name, specs, []), change);
  const { Always, Schedule, Zone, MinAgeMs } = { ...old, ...settings };
  // Without a schedule, "@daily" stands in, so that the time zone is still validated.
  if (cronRule(Schedule || "@daily", Zone || "UTC").next(nowMs) === undefined) {
    throw new FleetError("invalid", `schedule "${Schedule}" is never due`);
  }
  const Settings = {
    ...(Always && { Always }),
    ...(Exclude.length > 0 && { Exclude }),
    ...(Schedule && { Schedule }),
    ...(Zone && { Zone }),
    ...(MinAgeMs !== undefined && { MinAgeMs: Math.max(0, MinAgeMs) }),
  };
  changeRecord(tx, name, { Settings, DueAfter: timeText(nowMs) });
  return null;
}

function advance(context: ControlContext, stack: string, job: Job, progress: Progress): void {
  const { tx } = context;
  switch (progress.kind) {
    case "prepared":
      return endPreparation(context, stack, job, progress.old);
    case "some-stopped":
      return setHold(tx, nextToStop(tx, stack), "stopped");
    case "saved":
      return isRollback(job) ? beginUndo(context, stack, job) : beginTrial(context, stack, job);
    case "given-up":
      return endJob(context, stack, job, { Outcome: "unchanged", Failure: progress.failure });
    case "untouched":
      // The nodes have replaced nothing, so the job ends as it would have in the step before.
      return advance(context, stack, { ...job, Step: "stop" }, { ...progress, kind: "given-up" });
    case "interrupted": {
      // The nodes have replaced nothing, and fetch the data again. Meanwhile a person may cancel.
      const { Problem: _, ...withoutProblem } = job;
      return putJob(tx, { ...withoutProblem, Step: "stop" });
    }
    case "healthy":
      return openEarly(context, stack, job);
    case "passed": {
      const findings = recordFindings(tx, stack, progress.findings);
      return endJob(context, stack, job, { Outcome: "updated", ...findings });
    }
    case "rejected": {
      const findings = recordFindings(tx, stack, progress.findings);
      return beginUndo(context, stack, { ...job, ...findings }, progress.failure);
    }
    case "left": {
      const findings = recordFindings(tx, stack, progress.findings);
      return endJob(context, stack, job, {
        Outcome: "failed",
        Failure: progress.failure,
        ...findings,
      });
    }
    case "stuck":
      return putJob(tx, { ...job, Problem: shortSentence(progress.problem) });
    case "restored":
      return finishUndo(context, stack, job, progress);
  }
}

/**
 * Stores on the new version's deployment what was found out about each service, and returns that
 * as a field for the job.
 */
function recordFindings(
  tx: ControlContext["tx"],
  stack: string,
  findings: readonly Finding[] | undefined,
): Pick<Job, "Findings"> {
  if (!findings) return {};
  const Findings = findings.map((finding) => ({ ...finding, Why: shortSentence(finding.Why) }));
  for (const change of trialChanges(tx, stack, Findings)) tx.perform(change);
  return { Findings };
}
