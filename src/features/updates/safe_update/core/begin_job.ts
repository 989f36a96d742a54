/**
 * Creates the job of a safe update or of a rollback. That stops nothing: the leader picks the job
 * up from the store.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import { usualRunMs } from "@/src/model/tasks/clean_exits.ts";
import { storedStack, versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { type Checkpoint, type Job, KEPT_DAYS, updateJobOf } from "../../job/model/update.ts";
import { coverOf } from "../../job/core/covered_data.ts";
import {
  changeRecord,
  checkpointHooks,
  liveTasks,
  reservationOf,
  servicesAndOneOffsOf,
  servicesOf,
  setHold,
  withNetworkNames,
} from "../../job/core/records.ts";
import { usableCheckpoint } from "../../undo/core/rollback_plan.ts";
import { checkStackFree, putJob } from "@/src/core/control/jobs.ts";
import { specsOf } from "../../job/model/held_deployment.ts";
import { originalsField } from "../../job/core/return_to_checkpoint.ts";
import type { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import { restoreServices } from "../../undo/core/restore_services.ts";

/**
 * Begins a safe update that will deploy `order`. With `OnlyImages`, only digests change.
 * @throws FleetError conflict, out-of-sequence, unavailable
 */
export function beginUpdate(
  context: ControlContext,
  order: DeploymentOrder,
  OnlyImages: boolean = false,
): { id: string } {
  const { tx, nowMs } = context;
  const stack = order.name;
  checkFree(tx, stack);
  checkNotStale(tx, order);
  const services = servicesOf(tx, stack);
  const Before = describeCheckpoint(tx, order, services, nowMs);
  // The names of the services that run now, and so must run again afterwards.
  const Working = services
    .filter((service) => liveTasks(tx, service).some((task) => isUp(task.Status)))
    .map((service) => service.Spec.Name!);
  const minRuns = usualRunTimes(tx, services, nowMs);
  return createJob(context, stack, {
    Kind: "update",
    Before,
    Working,
    // The job keeps the deployment's arguments, and deploys them once the checkpoint exists.
    Wish: JSON.stringify({ ...order, minRuns }),
    OnlyImages,
    Author: order.author,
  });
}

/** Refuses a deployment that was planned before the last change of the stack. */
function checkNotStale(view: View, { name, basedOn, writes = [] }: DeploymentOrder): void {
  const versionNumber = versionInUse(view, name)?.Number ?? 0;
  const hasStaleWrite = writes.some((write) =>
    write.method === "service.update" &&
    view.get("service", write.args.id)?.Version.Index !== write.args.version
  );
  if (hasStaleWrite || (basedOn !== undefined && basedOn !== versionNumber)) {
    throw new FleetError("out-of-sequence", `${name} was changed meanwhile: try again`);
  }
}

/** The record of the stack as it is now. The nodes copy the data later. */
function describeCheckpoint(
  view: View,
  order: DeploymentOrder,
  services: readonly Service[],
  nowMs: number,
): Checkpoint {
  const StackVersion = versionInUse(view, order.name)?.Number;
  // `parts` are the volumes and folders to copy, and `uncovered` is the data that is left out.
  const { parts, uncovered } = coverOf(view, order.name, specsOf(order));
  return {
    At: timeText(nowMs),
    Until: timeText(nowMs + KEPT_DAYS * 24 * 3_600_000),
    Parts: parts,
    Uncovered: uncovered,
    Services: services.map(({ Spec }) => withNetworkNames(view, Spec)),
    ...originalsField(services),
    Data: storedStack(view, order.name)?.Data ?? [],
    ...(StackVersion && { StackVersion }),
  };
}

/** For each service that works by exiting and being restarted, how long its runs usually take. */
function usualRunTimes(
  view: View,
  services: readonly Service[],
  nowMs: number,
): Record<string, number> {
  return Object.fromEntries(services.flatMap((service) => {
    const ms = usualRunMs(view, service, nowMs);
    return ms === undefined ? [] : [[service.Spec.Name!, ms]];
  }));
}

/**
 * Begins to bring back the checkpoint, or allows a stuck rollback to overwrite the present data.
 */
export function beginRollback(
  context: ControlContext,
  { name, overwrite }: ControlArgs<"update.roll-back">,
  asker?: Asker,
): { id: string } {
  const { tx, nowMs } = context;
  const running = updateJobOf(tx, name);
  if (overwrite && running?.Kind === "rollback" && running.Problem !== undefined) {
    const { Problem: _, ...job } = running;
    putJob(tx, { ...job, Overwrite: true });
    return { id: running.ID };
  }
  checkFree(tx, name);
  const created = createJob(context, name, {
    Kind: "rollback",
    Author: asker?.actor ?? "",
    Before: usableCheckpoint(tx, name, nowMs),
    Working: [],
    ...(overwrite && { Overwrite: true }),
    StartedAt: timeText(nowMs),
  });
  // If the old services are refused, that must happen before their data is back. So they are
  // restored now, in a transaction that is thrown away.
  const rehearsal = new Transaction(tx, nowMs);
  restoreServices({ ...context, tx: rehearsal }, name, updateJobOf(rehearsal, name)!);
  return created;
}

/**
 * Checks that a job can begin on the stack now.
 * @throws FleetError unavailable if a job or one-off container runs
 */
function checkFree(view: View, stack: string): void {
  checkStackFree(view, stack, "update");
  const oneOff = servicesAndOneOffsOf(view, stack)
    .find((service) => service.OneOff && liveTasks(view, service).length > 0);
  if (!oneOff) return;
  throw new FleetError(
    "unavailable",
    `the one-off container ${oneOff.Spec.Name} runs: update afterwards`,
  );
}

/** Stores the job, reserves its data, and makes the services refuse changes. */
function createJob(
  context: ControlContext,
  stack: string,
  fields: Omit<Job, "ID" | "Stack" | "Step" | "Probes">,
): { id: string } {
  const { tx } = context;
  const job: Job = { ...fields, ID: context.newId(), Stack: stack, Step: "prepare", Probes: [] };
  checkpointHooks(tx).reserve(context, reservationOf(stack, job));
  setHold(tx, servicesOf(tx, stack), "fixed");
  // Clients find the job through the stack's record.
  changeRecord(tx, stack, {});
  putJob(tx, job);
  return { id: job.ID };
}
