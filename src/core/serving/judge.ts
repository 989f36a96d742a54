/**
 * The one judge of whether a service serves. It takes what the nodes observe: the state and the
 * health of its tasks, its ports, and the answers at them. Callers decide only how long to wait.
 */
import { isEntrance } from "../../model/services/entrances.ts";
import type { Readiness } from "../../model/services/readiness.ts";
import { isJobMode, isPaused, modeOf, type Service } from "../../model/services/service.ts";
import { isRunning, replicaCount } from "../../model/services/service_status.ts";
import { firstRunMs, hasLooped } from "../../model/tasks/clean_exits.ts";
import { timeMs } from "../../model/meta.ts";
import type { Task } from "../../model/tasks/task.ts";
import { hasHealthCheck, poorHealth } from "../../model/tasks/task_health.ts";
import { isUp, withoutTaskWord } from "../../model/tasks/task_restarts.ts";
import type { View } from "../../model/view.ts";
import { readinessOf } from "../orchestrator/readiness.ts";
import { type ServiceState, stateOf } from "../orchestrator/service_state.ts";
import { closedEntrance } from "./entrances.ts";
import { lostPorts, type Probed, servedPorts } from "./probed_ports.ts";
import type { Ruling } from "./ruling.ts";
import { causeSuffix } from "../../base/errors.ts";

/** After a crash, a shorter run counts as a part of the crash loop. */
const BRIEF_RUN_MS = 2_000;

const ON_SCHEDULE = "runs only on its schedule";

/** What the caller knows beyond the store. */
export interface Observed {
  readonly nowMs: number;
  /** When the start was requested. Earlier refusals do not count: their cause may be mended. */
  readonly askedMs?: number;
  /** Set by a deployment: whether it has changed the service, and how long its usual runs are. */
  readonly deployed?: { readonly isChanged: boolean; readonly minRunMs: number | undefined };
  /** The last crash of each replica that crashes again and again. Jobs count their own crashes. */
  readonly crashes?: readonly Task[];
  /** The nodes' answers about its ports. Only a safe update asks, so that other jobs stay fast. */
  readonly probed?: Probed;
}

export interface Judgement extends Ruling {
  /** The state of its worst replica, with the task and the node's words for it. */
  readonly readiness: Readiness;
  /** The tasks of its present spec, and since when they run. */
  readonly run: ServiceState;
}

interface Case extends Observed, Pick<Judgement, "readiness" | "run"> {
  readonly view: View;
  readonly service: Service;
  readonly minRunMs: number | undefined;
}

/** The first observation that speaks against the service decides. */
export function judgeService(view: View, service: Service, observed: Observed): Judgement {
  const { isChanged, minRunMs } = observed.deployed ??
    { isChanged: false, minRunMs: firstRunMs(service) };
  const run = stateOf(view, service, isChanged, minRunMs);
  const readiness = readinessOf(view, service, observed.askedMs, run);
  const facts: Case = { ...observed, view, service, run, readiness, minRunMs };
  const ruling = bySchedule(facts) ?? byContainer(facts) ?? byFormerVersion(facts) ??
    byCrashes(facts) ?? byTasks(facts) ?? byPorts(facts) ?? byEvidence(facts);
  return { ...ruling, readiness, run };
}

/** A scheduled job's runs start and end during a safe update, which must not take that for crashes. */
function bySchedule({ service, readiness, probed }: Case): Ruling | undefined {
  if (!probed || !service.Schedule || !isJobMode(modeOf(service.Spec))) return undefined;
  return { answer: "rests", state: readiness.State, why: ON_SCHEDULE };
}

/** A node that is asked knows of an end sooner than the store. */
function byContainer(facts: Case): Ruling | undefined {
  const { probed, run, readiness, service } = facts;
  if (!probed) return undefined;
  if (probed.container === "node-silent") {
    const why = "cannot be checked, because its node does not answer";
    return { answer: "fails", state: "waiting", why };
  }
  const hasCompleted = probed.container === "absent" && !worksByExiting(facts) &&
    run.tasks.some(({ Status }) => Status.State === "complete");
  if (hasCompleted && !service.Schedule && probed.before.length > 0) {
    const why = "has ended with 0, but the old version was a server";
    return { answer: "fails", state: "ended", why, isDefinite: true };
  }
  const hasJustEnded = probed.container === "ended" && !worksByExiting(facts);
  if (run.sinceMs !== undefined && !hasJustEnded) return undefined;
  return { answer: "fails", state: readiness.State, why: "does not run" };
}

/** Some programs do their work, exit with 0, and are restarted. They have no ports in between. */
const worksByExiting = ({ view, service, minRunMs }: Case): boolean =>
  [...view.tasksOfService(service.ID)].some((task) => hasLooped(task, minRunMs));

/** An update can pause before it stops a task, as with a mistyped image. No visitor notices that. */
function byFormerVersion({ view, service, readiness, crashes = [] }: Case): Ruling | undefined {
  if (!isPaused(service) || readiness.State !== "blocked" || crashes.length > 0) return undefined;
  const serving = [...view.tasksOfService(service.ID)]
    .filter((task) => isRunning(view, task) && !poorHealth(task.Status));
  if (serving.length < Math.max(1, replicaCount(view, service).wanted)) return undefined;
  return { answer: "runs", state: "running", why: "still runs its former version" };
}

/** A program in a crash loop runs now and then. It has recovered once it has outlasted its crashes. */
function byCrashes({ readiness, run, nowMs, crashes = [] }: Case): Ruling | undefined {
  const [crash] = crashes;
  if (!crash || !["running", "checking", "starting"].includes(readiness.State)) return undefined;
  const runsMs = nowMs - (run.sinceMs ?? nowMs);
  if (runsMs < BRIEF_RUN_MS) {
    return {
      answer: "fails",
      state: "restarting",
      why: withError("keeps ending", crash.Status.Err),
    };
  }
  if (crashes.every((one) => runsMs >= 2 * lengthMs(one))) return undefined;
  const why = withError("runs again after a crash", crash.Status.Err);
  return { answer: "fails", state: "unsteady", why };
}

const lengthMs = ({ RunningAt, Status }: Task): number =>
  RunningAt ? timeMs(Status.Timestamp) - timeMs(RunningAt) : 0;

const withError = (words: string, error = ""): string =>
  words + causeSuffix(withoutTaskWord(error));

/** Undefined if the tasks run and are healthy, or have done their work. */
function byTasks(
  { service, readiness: { State: state, Reason }, probed }: Case,
): Ruling | undefined {
  const notUp = withError("is not up yet", Reason ?? state);
  switch (state) {
    case "running":
      return undefined;
    case "finished":
      return isServer(service) ? ENDED : undefined;
    case "idle":
    case "stopping":
    case "stopped": {
      const why = service.Schedule ? ON_SCHEDULE : "is not started";
      return { answer: "rests", state, why };
    }
    case "waiting":
    case "starting":
      return { answer: "starts", state, why: notUp };
    case "checking":
      return probed?.isUntouched ? undefined : { answer: "starts", state, why: NOT_HEALTHY_YET };
    case "unhealthy":
      return probed?.isUntouched ? undefined : { answer: "fails", state, why: "is unhealthy" };
    case "restarting":
      return { answer: "fails", state, why: withError("keeps ending", Reason) };
    case "blocked":
      return { answer: "fails", state, why: notUp, isDefinite: true };
    case "failed": {
      const why = withError("has ended, and its restart policy allows no other start", Reason);
      return { answer: "fails", state, why, isDefinite: true };
    }
  }
}

const NOT_HEALTHY_YET = "has not passed its health check yet";

const ENDED: Ruling = {
  answer: "fails",
  state: "ended",
  why: "has ended with exit code 0, and no restart policy starts it again",
  isDefinite: true,
};

/** A job that holds the service knows better, because it has seen the old version. */
const isServer = (service: Service): boolean =>
  isEntrance(service) && !service.Schedule && !service.Hold && !isJobMode(modeOf(service.Spec));

function byPorts(facts: Case): Ruling | undefined {
  const { view, service, run, nowMs, probed, readiness } = facts;
  if (readiness.State === "finished") return undefined;
  const startedMs = run.sinceMs ?? nowMs;
  // A safe update is not undone for the address of a service that it has left alone.
  const closed = probed?.isUntouched
    ? undefined
    : closedEntrance(view, service, { startedMs, nowMs });
  if (closed || !probed) return closed;
  // Only a program that runs all the time must listen where the old version did.
  const before = probed.container === "absent" || worksByExiting(facts) ? [] : probed.before;
  return lostPorts({ ...probed, before }, nowMs - startedMs);
}

/** Nothing speaks against the service. Only a health check, a completed run or a port is proof. */
function byEvidence({ service, run, readiness: { State: state }, probed }: Case): Ruling {
  if (state === "finished") {
    return service.Schedule
      ? { answer: "rests", state, why: ON_SCHEDULE }
      : { answer: "serves", state, why: "has completed" };
  }
  const running = run.tasks.filter(({ Status, DesiredState }) =>
    isUp(Status) && DesiredState !== "shutdown"
  );
  const isHealthy = state === "running" && running.length > 0 && running.every(hasHealthCheck);
  const evidence = [...isHealthy ? ["is healthy"] : [], ...probed ? servedPorts(probed) : []];
  if (evidence.length > 0) return { answer: "serves", state, why: evidence.join(", and ") };
  const why = probed ? "has no health check and no port" : "has no known health check";
  return { answer: "runs", state, why };
}
