/**
 * The time limits for the start of one service within an ordered start or restart: how long it must
 * run to count as stable, and how long it may be in trouble before its start fails.
 */
import { NS_PER_MS } from "@/src/base/duration.ts";
import { presentTasks } from "@/src/core/orchestrator/readiness.ts";
import { isLive } from "@/src/core/orchestrator/slots.ts";
import type { Judgement } from "@/src/core/serving/judge.ts";
import type { Readiness } from "@/src/model/services/readiness.ts";
import type { Service } from "@/src/model/services/service.ts";
import { waitOf } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { NewOperation, Target } from "../operation.model.ts";
import { DEFAULT_TIMEOUT_MS } from "../../records/model/stack.ts";
import { awaitedStates } from "./verdict.ts";
import type { Moment } from "./moment.ts";
import { graceMs } from "./stop_progress.ts";

/** A run of this length shows that the program accepts its data. */
const STABLE_MS = 2_000;

/** After a crash, a run must last this long to count as stable. */
const RECOVERED_MS = 5_000;

/**
 * A service that is blocked fails only after this time, because the scheduler's reason for the
 * block may be outdated.
 */
const HINDERED_MS = 5_000;

/**
 * A service that crashes or is unhealthy fails only after this time. Such trouble can end by
 * itself, as when a database begins to answer.
 */
export const AILING_MS = 60_000;

const MAX_TIMEOUT_MS = 24 * 3_600_000;

/** The facts from which the start of one service is judged. */
export interface Start extends Moment {
  readonly operation: NewOperation;
  readonly target: Target;
  readonly service: Service;
  readonly judgement: Judgement;
  /** When the operation turned to this service. */
  readonly sinceMs: number;
  /** When any service of the operation last came up. */
  readonly progressMs: number;
}

/** The person's timeout counts from the service's turn, and the default from the last progress. */
export function hasTimedOut(start: Start): boolean {
  const { view, target, service } = start;
  if (target.TimeoutSeconds) {
    return start.isPast(start.sinceMs + Math.min(target.TimeoutSeconds * 1000, MAX_TIMEOUT_MS));
  }
  const { Delay = 0, Monitor = 0 } = service.Spec.UpdateConfig ?? {};
  const taskWithGrace = presentTasks(view, target.ID).find(({ StopGrace }) => StopGrace);
  const stopMs = Math.max(graceMs(service.Spec.TaskTemplate), taskWithGrace?.StopGrace?.Ms ?? 0);
  const rolloutStepMs = (Delay + Monitor) / NS_PER_MS + stopMs;
  return hasStalledFor(start, DEFAULT_TIMEOUT_MS + rolloutStepMs);
}

/** Whether a service that is not up fails before the timeout. */
export function isHopeless(start: Start): boolean {
  const { view, operation, target, judgement: { state, readiness } } = start;
  if (state === "unreachable") return true;
  if (target.Goal === "healthy" && readiness.State === "unhealthy") return true;
  return hasStalledFor(start, patienceMs(view, readiness, operation.Kind === "wait"));
}

/** Whether no service of the operation has come up for this long since the target's turn began. */
export const hasStalledFor = (start: Start, ms: number): boolean =>
  start.isPast(Math.max(start.sinceMs, start.progressMs) + ms);

/**
 * How long a service may stay in its present state before its start fails. Infinity leaves it to
 * the operation's timeout.
 * @param wasPlaced true for a `wait`. The service had a node just before, so a wait for a node is
 * unlikely to end by itself.
 */
function patienceMs(view: View, readiness: Readiness, wasPlaced: boolean): number {
  const { State, Task = "" } = readiness;
  if (State === "failed") return 0;
  if (State === "blocked" || State === "stopped") return HINDERED_MS;
  if (State === "restarting" || State === "unhealthy") return AILING_MS;
  if (State !== "waiting") return Infinity;
  const dependencyStates = awaitedStates(view, readiness);
  const hasDependencyIn = (states: readonly Readiness["State"][]): boolean =>
    dependencyStates.some((state) => states.includes(state));
  if (hasDependencyIn(["stopped", "blocked", "failed"])) return HINDERED_MS;
  if (!wasPlaced || hasDependencyIn(["starting", "checking"])) return Infinity;
  // `data-busy` means that the task's data is being moved, copied or restored.
  const mayPass = dependencyStates.length > 0 ||
    waitOf(view.get("task", Task)!)?.Kind === "data-busy";
  return mayPass ? AILING_MS : HINDERED_MS;
}

/** When the service's present run has lasted long enough. */
export function stableMs({ run: { sinceMs = 0, tasks } }: Judgement): number {
  // A task has `NotBefore` if it is the delayed restart of another one.
  const hasCrashed = tasks.some((task) => isLive(task) && (task.Status.Restarts || task.NotBefore));
  return sinceMs + (hasCrashed ? RECOVERED_MS : STABLE_MS);
}
