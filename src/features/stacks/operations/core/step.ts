/**
 * Computes the next step of an operation: it judges the targets in progress, and gives the next
 * ones their turn. It writes nothing.
 */
import { replicaReadiness } from "@/src/core/orchestrator/readiness.ts";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { isJobMode, modeOf, type Service } from "@/src/model/services/service.ts";
import type { Readiness } from "@/src/model/services/readiness.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import { isStop, type NewOperation, type Target } from "../operation.model.ts";
import { updateFor } from "../operation_spec.model.ts";
import type { Write } from "../../writes/write.model.ts";
import { lostNodes, stopProgress } from "./stop_progress.ts";
import { startProgress } from "./start_progress.ts";
import { needsOf } from "./verdict.ts";
import type { Join, Task } from "@/src/model/tasks/task.ts";
import { runsAtMostOnce } from "@/src/model/tasks/task_endings.ts";

/** The changes of one step must fit in one entry of the Raft log. */
const MAX_WRITES = 32;
const MAX_WRITTEN_CHARS = 200_000;
const MAX_WARNINGS = 50;
const MAX_LINE_CHARS = 1_000;
/** The reasons of all services share this room in the record. */
const MAX_REASONS_CHARS = 200_000;

type ServiceWrite = Extract<Write, { method: "service.update" | "service.remove" }>;

interface Step<T> {
  /** The operation's record after the step. */
  readonly next: T;
  readonly writes: readonly ServiceWrite[];
  /** The stopped or ended tasks that start again, while their service's other replicas run on. */
  readonly renewed: readonly Task[];
  /** The next deadline, at which the step must be computed again. Infinity if there is none. */
  readonly wakeAtMs: number;
}

/** A step while it is being computed. */
interface Draft {
  readonly targets: Target[];
  readonly writes: ServiceWrite[];
  readonly renewed: Task[];
  readonly warnings: string[];
}

export function withWarnings<T extends NewOperation>(operation: T, added: readonly string[]): T {
  const shortened = added.map((line) => line.slice(0, MAX_LINE_CHARS));
  const distinct = new Set([...operation.Warnings, ...shortened]);
  return { ...operation, Warnings: [...distinct].slice(0, MAX_WARNINGS) };
}

/**
 * Returns the operation's next record, and the changes that lead to it.
 * @throws FleetError invalid if it would have to change a service in one of Swarm's job modes
 */
export function step<T extends NewOperation>(view: View, operation: T, nowMs: number): Step<T> {
  const { targets, warnings, wakeAtMs } = judgeTargets(view, operation, nowMs);
  const writes = operation.Kind === "down" ? removalsOfStopped(view, targets) : [];
  const draft: Draft = { targets, writes, renewed: [], warnings };
  if (!anyIs(targets, "failed")) beginTurns(view, operation, draft, nowMs);

  const Result = resultOf(operation, draft.targets);
  // Services that start together are judged again in each step, so only the last warnings count.
  const areProvisional = Result === "running" && !isOrdered(operation);
  const next = withWarnings(
    { ...operation, Services: draft.targets, Result },
    areProvisional ? [] : draft.warnings,
  );
  return { next, writes: draft.writes, renewed: draft.renewed, wakeAtMs };
}

const anyIs = (targets: readonly Target[], state: Target["State"]): boolean =>
  targets.some(({ State }) => State === state);

/**
 * Whether the services take turns. A start needs no turns, because the scheduler holds each task
 * back until its dependencies are ready.
 */
const isOrdered = ({ Kind }: NewOperation): boolean => Kind !== "start" && Kind !== "wait";

function resultOf(operation: NewOperation, targets: readonly Target[]): NewOperation["Result"] {
  if (!anyIs(targets, "failed")) {
    return anyIs(targets, "working") || anyIs(targets, "queued") ? "running" : "done";
  }
  // A wait reports all its failures. A stop and a restart finish the turns that have begun.
  const outlastsFailure = operation.Kind !== "start";
  return outlastsFailure && anyIs(targets, "working") ? "running" : "failed";
}

/** Removes the services that a `down` has only stopped so far: see `stopsBeforeRemoval`. */
function removalsOfStopped(view: View, targets: readonly Target[]): ServiceWrite[] {
  return targets
    .filter(({ ID, State }) => State === "done" && view.get("service", ID))
    .map(({ ID }) => ({ method: "service.remove", args: { id: ID } }));
}

/** Adds the changes of the targets that are due to `draft`, as far as they fit in one step. */
function beginTurns(view: View, operation: NewOperation, draft: Draft, nowMs: number): void {
  let writtenChars = 0;
  for (const target of dueTargets(operation, draft.targets)) {
    if (draft.writes.length >= MAX_WRITES || writtenChars >= MAX_WRITTEN_CHARS) return;
    const service = view.get("service", target.ID);
    const index = draft.targets.indexOf(target);
    if (wasChangedSinceCheck(target, service)) {
      const Reason = `${target.Name} was changed meanwhile: repeat the command`;
      draft.targets[index] = { ...target, State: "failed", Reason };
      return;
    }

    // A start renews single resting replicas if it can. Otherwise the service itself is changed.
    const isStart = operation.Kind === "start";
    const resting = service && isStart ? restingReplicas(view, target, service) : [];
    draft.renewed.push(...resting);
    const isRestarted = hasRestartedWithOwner(view, operation, target);
    const write = service && resting.length === 0 && !isRestarted
      ? writeFor(view, operation, target, service)
      : undefined;
    if (write) draft.writes.push(write);
    writtenChars += JSON.stringify(write ?? resting).length;
    if (isStop(operation)) draft.warnings.push(...lostNodes(view, target.ID));

    const working: Target = { ...target, State: "working", Since: timeText(nowMs) };
    const isChanged = write !== undefined || resting.length > 0 || isRestarted;
    draft.targets[index] = isChanged ? { ...working, Changed: true } : working;
  }
}

/**
 * Whether the service shares the namespaces of one that this operation has restarted, and has
 * followed it. A second restart would stop a program that has only just begun.
 */
function hasRestartedWithOwner(view: View, operation: NewOperation, target: Target): boolean {
  if (operation.Kind !== "restart" || !operation.AsCompose) return false;
  if (target.Files || target.NodeID) return false;
  const restarted = operation.Services.filter(({ Changed }) => Changed);
  const isOfRestart = (join: Join): boolean =>
    restarted.some(({ ID, Name }) =>
      Name === join.Service && view.get("service", ID)?.SpecVersion?.Index === join.SpecVersion
    );
  const tasks = [...view.tasksOfService(target.ID)].filter(isLive);
  return tasks.length > 0 &&
    tasks.every(({ Status, Joins }) => isUp(Status) && Joins?.some(isOfRestart));
}

/** Whether the person's rights were checked for another spec than the service has now. */
const wasChangedSinceCheck = (target: Target, service: Service | undefined): boolean =>
  target.Spec !== undefined && target.Spec !== (service?.SpecVersion?.Index ?? 0);

/** Gives each target in progress its present state. */
function judgeTargets(
  view: View,
  operation: NewOperation,
  nowMs: number,
): { targets: Target[]; warnings: string[]; wakeAtMs: number } {
  // `isPast` also notes the earliest deadline that lies ahead, at which the next step is due.
  let wakeAtMs = Infinity;
  const isPast = (ms: number): boolean => {
    if (ms > nowMs) wakeAtMs = Math.min(wakeAtMs, ms);
    return ms <= nowMs;
  };
  const moment = { view, nowMs, isPast };
  const needs = needsOf(view, operation.Services);
  const progressMs = lastProgressMs(view, operation);
  const maxReasonChars = MAX_REASONS_CHARS / operation.Services.length;
  const warnings: string[] = [];

  const targets = operation.Services.map((target): Target => {
    if (!needsJudging(operation, target)) return target;
    const { Result, Lines } = isStop(operation)
      ? stopProgress(moment, operation, target)
      : startProgress(moment, operation, target, { needs: needs.get(target.Name), progressMs });
    // A node that is down may still run the service after its stop, which `MayRunOn` records.
    const lostNodeWarnings = isStop(operation) ? lostNodes(view, target.ID) : [];
    warnings.push(...lostNodeWarnings);
    if (Result === "met") warnings.push(...Lines.slice(0, MAX_WARNINGS));

    const { Reason: _, ...withoutReason } = target;
    const Reason = Lines[0]?.slice(0, maxReasonChars);
    return {
      ...withoutReason,
      State: STATE_OF_VERDICT[Result],
      ...(Reason && { Reason }),
      ...(lostNodeWarnings.length > 0 && { MayRunOn: true }),
    };
  });
  return { targets, warnings, wakeAtMs };
}

const STATE_OF_VERDICT = {
  met: "done",
  waiting: "working",
  unmet: "failed",
  failed: "failed",
} as const;

/** Services that start together are judged until the last is up, because any can still crash. */
const needsJudging = (operation: NewOperation, { State }: Target): boolean =>
  State === "working" || (State !== "queued" && !isOrdered(operation));

/** When a task of a service in progress last began to run, or 0. */
function lastProgressMs(view: View, operation: NewOperation): number {
  return operation.Services
    .filter((target) => needsJudging(operation, target))
    .flatMap(({ ID }) => [...view.tasksOfService(ID)])
    // Tasks that restart after a crash, or that share another task's namespaces, do not count.
    .filter(({ NotBefore, Joins }) => !NotBefore && !Joins)
    .reduce((last, { RunningAt }) => Math.max(last, timeMs(RunningAt) || 0), 0);
}

/** The queued targets whose turn it is now. */
function dueTargets(operation: NewOperation, targets: readonly Target[]): Target[] {
  const queued = targets.filter(({ State }) => State === "queued");
  const working = targets.filter(({ State }) => State === "working");
  if (operation.Kind === "restart") return dueRestarts(operation, queued, working);
  const killsAtOnce = operation.Kills || operation.GraceSeconds === 0;
  if (!isOrdered(operation) || killsAtOnce) return queued;

  // A service stops after the services that depend on it, because they may still write to it.
  const needed = new Set([...queued, ...working].flatMap(({ Needs }) => Needs));
  const unneeded = queued.filter(({ Name }) => !needed.has(Name));
  const isDependencyCycle = unneeded.length + working.length === 0;
  return isDependencyCycle ? queued : unneeded;
}

/**
 * Restarts go one by one, so that a failure spares the other services. Those of Docker Compose go
 * together, and a service waits only for its dependencies.
 */
function dueRestarts(
  { AsCompose }: NewOperation,
  queued: readonly Target[],
  working: readonly Target[],
): Target[] {
  const unfinished = new Set([...queued, ...working].map(({ Name }) => Name));
  const independent = queued.filter(({ Needs }) => !Needs.some((name) => unfinished.has(name)));
  if (AsCompose && independent.length > 0) return independent;
  return working.length > 0 ? [] : queued.slice(0, 1);
}

/**
 * The stopped and ended replicas of a service whose other replicas run. They can start without a
 * change of the spec. The list is empty if the spec must change.
 */
function restingReplicas(view: View, target: Target, service: Service): Task[] {
  const { Spec, Schedule } = service;
  const getsOtherFilesOrNode = target.Files || target.NodeID;
  if (getsOtherFilesOrNode || isJobMode(modeOf(Spec)) || runsAtMostOnce(Spec)) return [];
  // `Hold` is set while an update or a restore works on the service.
  if (service.Hold) return [];
  const replicas = replicaReadiness(view, service);
  const resting = replicas
    .filter(({ State }) => State === "stopped" || (!Schedule && ENDED.includes(State)))
    .flatMap(({ Task = "" }) => view.get("task", Task) ?? []);
  const fitsInStep = JSON.stringify(resting).length <= MAX_WRITTEN_CHARS;
  const hasOtherReplicas = resting.length < replicas.length;
  return hasOtherReplicas && fitsInStep ? resting : [];
}

const ENDED: readonly Readiness["State"][] = ["finished", "failed"];

/**
 * Whether a `down` stops the service first, to learn the result of its `pre_stop` hook. The tasks
 * of a removed service are soon forgotten, and with them the failure of a hook.
 */
export const stopsBeforeRemoval = ({ AsCompose }: NewOperation, { Spec }: Service): boolean =>
  !!AsCompose && !!settingsOf(Spec.TaskTemplate?.ContainerSpec).pre_stop &&
  !isJobMode(modeOf(Spec)) && !isStopped(Spec);

/**
 * The change of the service at its turn. Undefined if the operation leaves the service as it is.
 * @throws FleetError invalid for a job that it would have to change
 */
export function writeFor(
  view: View,
  operation: NewOperation,
  target: Target,
  service: Service,
): ServiceWrite | undefined {
  const { ID: id, Spec, Version } = service;
  if (operation.Kind === "wait") return undefined;
  if (operation.Kind === "down" && !stopsBeforeRemoval(operation, service)) {
    return { method: "service.remove", args: { id } };
  }
  if (!needsUpdate(view, operation, service)) return undefined;
  const update = {
    ...updateFor(operation, target, Spec),
    ...(target.OnCopies && { onCopies: true }),
  };
  return { method: "service.update", args: { id, version: Version.Index, ...update } };
}

/** A stop skips a service that has stopped, and a start skips a service that runs. */
function needsUpdate(view: View, operation: NewOperation, service: Service): boolean {
  const { Spec, Schedule } = service;
  const states = replicaReadiness(view, service).map(({ State }) => State);
  // This is never true for a scheduled service, because its replicas end after each run.
  const allAreIn = (wanted: readonly Readiness["State"][]): boolean =>
    !Schedule && states.length > 0 && states.every((state) => wanted.includes(state));

  if (operation.Kind === "stop") {
    // A service that has ended by itself keeps its log and its exit code.
    const isSpared = operation.AsCompose && allAreIn(ENDED);
    return !isStopped(Spec) && !isSpared;
  }
  if (operation.Kind === "start") {
    if (isStopped(Spec)) return true;
    const rests = states.includes("stopped") || allAreIn([...ENDED, "blocked"]);
    return rests && !isJobMode(modeOf(Spec));
  }
  return true;
}
