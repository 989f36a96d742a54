/**
 * Stores operations, and applies the steps that `step.ts` computes. All state is in the store, so a
 * new leader continues an operation.
 */
import { FleetError } from "@/src/base/errors.ts";
import { auditAction, performAudited, performNoted } from "@/src/core/control/audit.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { presentTasks } from "@/src/core/orchestrator/readiness.ts";
import { isWanted } from "@/src/core/orchestrator/slots.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { canonical } from "@/src/model/json.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import {
  failureOf,
  findOperation,
  isStop,
  type NewOperation,
  Operation,
  operationsOf,
  type Target,
} from "../operation.model.ts";
import { noteRemoval } from "../../versions/core/edits.ts";
import { step, withWarnings } from "./step.ts";
import { putDeployment } from "../../records/core/deployment_job.ts";
import { recordId } from "../../records/model/stack.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/** An ended operation stays this long, for a client that has lost its connection. */
const KEPT_MS = 300_000;
/** The most stored operations of one person. */
const MAX_OPERATIONS = 100;

type Context = Pick<ControlContext, "tx" | "newId" | "trace">;

export const openOperations = (view: View): Operation[] =>
  operationsOf(view).filter(({ Result }) => Result === "running").sort(oldestFirst);

const oldestFirst = (a: Operation, b: Operation): number =>
  timeMs(a.CreatedAt) - timeMs(b.CreatedAt) || (a.ID < b.ID ? -1 : 1);

/**
 * Stores the operation, and takes its first step.
 * @throws FleetError if that step is refused
 */
export function beginOperation(context: Context, id: string, request: NewOperation): Operation {
  const { tx } = context;
  const isRepeated = ({ Key, Actor }: Operation) => Key === request.Key && Actor === request.Actor;
  const first = request.Key === undefined ? undefined : operationsOf(tx).find(isRepeated);
  if (first) return first;
  const stored = findOperation(tx, id);
  if (stored) {
    replaceOperation(tx, stored, request);
  } else {
    makeRoom(tx, request);
    putJob(tx, { ...request, ID: id });
  }
  endOpposedOperations(tx, request);
  takeStep(context, findOperation(tx, id)!);
  return findOperation(tx, id)!;
}

/** A second `down` has the id of the first. It keeps the first one's other targets. */
function replaceOperation(tx: Transaction, stored: Operation, request: NewOperation): void {
  const isRequested = (target: Target) => request.Services.some(({ ID }) => ID === target.ID);
  const inherited = stored.Result === "running"
    ? stored.Services.filter((target) => !isRequested(target))
    : [];
  const Services = [...inherited, ...request.Services];
  putJob(tx, { ...request, ID: stored.ID, Services });
  for (const target of inherited) {
    if (target.State === "working") setGrace(tx, request, target);
  }
}

/** Ends each operation whose later turns would undo the request, as a start undoes a stop. */
function endOpposedOperations(tx: Transaction, request: NewOperation): void {
  const changedIds = new Set(request.Kind === "wait" ? [] : request.Services.map(({ ID }) => ID));
  for (const other of openOperations(tx)) {
    const hasSameDirection = isStop(other) === isStop(request);
    if (other.Kind === "down" || hasSameDirection) continue;
    if (other.Services.some(({ ID, State }) => State === "queued" && changedIds.has(ID))) {
      giveUp(tx, other, `a ${request.Kind} by ${request.Actor} has ended this ${other.Kind}`);
    }
  }
}

/**
 * At the limit, removes the person's oldest ended operation. If all still run, a stop replaces the
 * oldest operation that is no stop.
 */
function makeRoom(tx: Transaction, request: NewOperation): void {
  const ofPerson = operationsOf(tx)
    .filter(({ Actor }) => Actor === request.Actor)
    .sort(oldestFirst);
  if (ofPerson.length < MAX_OPERATIONS) return;
  const spare = ofPerson.find(({ Result }) => Result !== "running") ??
    ofPerson.find((other) => isStop(request) && !isStop(other));
  if (!spare) {
    throw new FleetError(
      "conflict",
      `${request.Actor} has ${ofPerson.length} stops and starts under way: wait for one of them`,
    );
  }
  tx.remove("job", spare.ID);
}

/**
 * Takes each operation one step further, and removes the old ended ones.
 * @returns when to call again even if nothing changes, or Infinity for never
 */
export function advanceOperations({ tx, newId }: Context): number {
  let wakeAtMs = Infinity;
  for (const operation of operationsOf(tx).sort(oldestFirst)) {
    if (operation.Result !== "running") {
      const keptUntilMs = timeMs(operation.UpdatedAt) + KEPT_MS;
      if (keptUntilMs <= tx.nowMs) tx.remove("job", operation.ID);
      else wakeAtMs = Math.min(wakeAtMs, keptUntilMs);
      continue;
    }
    // The step has its own transaction, so that a refused step leaves no partial changes.
    const attempt = new Transaction(tx, tx.nowMs);
    try {
      wakeAtMs = Math.min(wakeAtMs, takeStep({ tx: attempt, newId }, operation));
      for (const change of attempt.changes()) tx.perform(change);
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      giveUp(tx, operation, error.message);
    }
  }
  return wakeAtMs;
}

/** Applies one step. Returns the operation's next deadline, or Infinity if it has none. */
function takeStep(partialContext: Context, before: Operation): number {
  const { tx } = partialContext;
  // The cast is safe: changes of services need no keys, random bytes or Raft members.
  const context = { ...partialContext, nowMs: tx.nowMs } as ControlContext;
  const { next, writes, renewed, wakeAtMs } = step(tx, before, tx.nowMs);
  const asker = { actor: before.Actor, via: before.Via };
  for (const [index, target] of next.Services.entries()) {
    const turnBegins = target.State === "working" && before.Services[index]!.State === "queued";
    if (turnBegins) setGrace(tx, next, target);
  }
  // These are single replicas that have stopped or ended. The mark makes them start again.
  for (const task of renewed) {
    tx.update("task", { ...task, Renew: "start" });
    auditAction(context, "task.start", task.ID, asker);
  }
  const warnings: string[] = [];
  for (const { method, args } of writes) {
    if (method === "service.update") {
      warnings.push(...performAudited(context, method, args, asker).warnings);
    } else {
      // The other write is a removal. The stack first notes the last image of an edited service.
      noteRemoval(tx, tx.get("service", args.id)!);
      performNoted(context, method, args, asker);
    }
  }
  // The warnings of an update are about the service's spec, so a stop does not show them.
  store(tx, withWarnings(next, isStop(next) ? [] : warnings));
  return wakeAtMs;
}

/** Gives the target's tasks the operation's grace period in place of their own, if it has one. */
function setGrace(tx: Transaction, { GraceSeconds, Kills }: NewOperation, target: Target): void {
  if (GraceSeconds === undefined && !Kills) return;
  const StopGrace = Kills ? { Ms: 0, Kills } : { Ms: GraceSeconds! * 1000 };
  for (const task of presentTasks(tx, target.ID)) tx.update("task", { ...task, StopGrace });
}

/** Ends an operation as failed. Its first unfinished target gets the reason. */
export function giveUp(tx: Transaction, operation: Operation, Reason: string): void {
  const firstUnfinished = operation.Services.find(({ State }) => State !== "done");
  const Services = operation.Services.map((target): Target =>
    target === firstUnfinished ? { ...target, State: "failed", Reason } : target
  );
  store(tx, { ...operation, Services, Result: "failed" });
}

/** Writes the record if it has changed, and cleans up if the operation has ended. */
function store(tx: Transaction, operation: Operation): void {
  const stored = findOperation(tx, operation.ID)!;
  if (canonicalText(operation) !== canonicalText(stored)) tx.update("job", operation);
  if (operation.Result === "running") return;
  if (operation.Kind === "restart" && operation.GraceSeconds !== undefined) {
    restoreGrace(tx, operation);
  }
  if (operation.Result === "failed") failDeploymentOfDown(tx, operation);
}

const canonicalText = (operation: Operation): string =>
  JSON.stringify(canonical(Operation, operation));

/** A task that a failed restart has spared gets its own grace period back. */
function restoreGrace(tx: Transaction, operation: Operation): void {
  for (const { ID } of operation.Services) {
    for (const { StopGrace, ...task } of presentTasks(tx, ID)) {
      if (StopGrace && isWanted(task)) tx.update("task", task);
    }
  }
}

/** Clients follow a `down` in the record of the stack's removal. */
function failDeploymentOfDown(tx: Transaction, operation: Operation): void {
  if (operation.Stack === undefined) return;
  const deployment = tx.get("deployment", recordId(operation.Stack, "down"));
  if (deployment?.Step !== "stop") return;
  const Reason = failureOf(operation);
  putDeployment(tx, { ...deployment, Step: "done", Result: "failed", Reason });
}
