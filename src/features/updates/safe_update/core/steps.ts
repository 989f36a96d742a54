/**
 * Ends the preparation of a safe update and stops its services, or drops all such jobs after a
 * restore of the cluster.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { awaitedThrough } from "@/src/model/services/dependencies.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import {
  isRollback,
  type Job,
  type OldVersion,
  updateJobs,
  updatesUnderWay,
} from "../../job/model/update.ts";
import { checkCovered } from "../../job/core/covered_data.ts";
import {
  changeRecord,
  hasData,
  liveTasks,
  releaseServices,
  servicesOf,
  setHold,
} from "../../job/core/records.ts";
import { heldDeployment, specsOf } from "../../job/model/held_deployment.ts";
import { pastField } from "../../job/core/return_to_checkpoint.ts";
import { beginTrial } from "./begin_trial.ts";
import { steppedTime } from "@/src/model/cluster/clock_steps.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/**
 * Ends the step `prepare`: closes the entrances, and begins to stop the services. A stack without
 * data needs no pause, so it gets its new version at once.
 * @param old the ports and answers of the old version, which the new version must match
 * @throws FleetError conflict
 */
export function endPreparation(
  context: ControlContext,
  stack: string,
  job: Job,
  old: OldVersion,
): void {
  const { tx, nowMs } = context;
  // Refuses if the stack has begun to use data that the checkpoint lacks. `heldDeployment` is the
  // deployment that the job has postponed.
  if (!isRollback(job)) checkCovered(tx, stack, specsOf(heldDeployment(job)), job.Before.Parts);
  if (!hasData(job)) return beginTrial(context, stack, { ...job, ...old });
  setHold(tx, servicesOf(tx, stack), "closed");
  const next: Job = {
    ...job,
    // Records which services have completed or failed, so that they do not run again afterwards.
    ...pastField(tx, stack),
    ...old,
    Step: "stop",
    ClosedAt: timeText(nowMs),
  };
  putJob(tx, next);
  // An update gives up the previous update's checkpoint here. A rollback still needs it.
  if (!isRollback(job)) changeRecord(tx, stack, { Checkpoint: undefined });
  setHold(tx, nextToStop(tx, stack), "stopped");
}

/**
 * The services that can be stopped now. As with Compose, a service stops after those that depend on
 * it, which may still write to it.
 */
export function nextToStop(view: View, stack: string): Service[] {
  const services = servicesOf(view, stack);
  const remaining = services.filter(({ Hold }) => Hold !== "stopped");
  const running = services.filter((service) => liveTasks(view, service).length > 0);
  const neededNames = awaitedThrough(
    running.map(({ Spec }) => Spec),
    (name) => view.byName("service", name),
  );
  const unneeded = remaining.filter(({ Spec }) => !neededNames.has(Spec.Name!));
  const isAnyStopping = running.some(({ Hold }) => Hold === "stopped");
  // Services that depend on each other in a circle stop together.
  const isCircle = unneeded.length === 0 && !isAnyStopping;
  return isCircle ? remaining : unneeded;
}

/**
 * Drops all jobs and checkpoints after the cluster was restored from a backup. A job in that backup
 * has ended since, and visitors may have written, so it must not undo anything.
 */
export function forgetJobs(tx: Transaction): void {
  for (const { Stack } of updatesUnderWay(tx)) releaseServices(tx, Stack, { areStopped: false });
  for (const { ID: stack } of [...tx.all("update")]) {
    changeRecord(tx, stack, { Job: undefined, Checkpoint: undefined });
  }
}

/** Moves the times of the running jobs along with the cluster's time, when that steps. */
export function stepJobTimes(tx: Transaction, stepMs: number): void {
  for (const job of updateJobs(tx)) putJob(tx, steppedJob(job, stepMs));
}

/**
 * A trial keeps its time limit. The time at which the app stopped keeps its order with the times of
 * the standby copies, because a failover tells a copy's version by that order.
 */
function steppedJob(job: Job, stepMs: number): Job {
  const { JudgedUntil, ClosedAt, OpenedAt, StartedAt, Before } = job;
  const stepped = (time: string) => steppedTime(time, stepMs);
  return {
    ...job,
    ...(JudgedUntil && { JudgedUntil: stepped(JudgedUntil) }),
    // Without `StartedAt`, the nodes know the job by its `ClosedAt`.
    ...(ClosedAt && StartedAt && { ClosedAt: stepped(ClosedAt) }),
    ...(OpenedAt && StartedAt && { OpenedAt: stepped(OpenedAt) }),
    // A rollback's checkpoint is a record of the past.
    ...(Before.StoppedAt && !isRollback(job) &&
      { Before: { ...Before, StoppedAt: stepped(Before.StoppedAt) } }),
  };
}
