/**
 * Tells an app that cannot start from an app that only crashes until its database answers. A crash
 * loop fails a deployment once the app has crashed again after every service that it could be
 * waiting for is expected to answer.
 */
import { awaitedServices } from "@/src/model/services/dependencies.ts";
import { timeMs } from "@/src/model/meta.ts";
import { servicesOnNetwork } from "@/src/model/relations.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isDown, LONG_RUN_MS } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment } from "../../records/model/stack.ts";
import { type ServiceState, stateOf } from "@/src/core/orchestrator/service_state.ts";

/** So many short runs of a container in a row are a loop. Their pauses add up to 13 s. */
const MAX_SHORT_RUNS = 8;
/** So many failed tasks of a replica in a row are a loop. Their default delays add up to 15 s. */
const MAX_SHORT_TASKS = 4;
/** So many long runs of a new container are a loop, if the deployment has not met its goal. */
const MAX_LONG_RUNS = 4;
/** A service without a health check may need this long to answer. */
const SLOW_START_MS = 180_000;
/**
 * A healthy service may still need this long to answer. A check can pass too early, as `pg_isready`
 * does while the database is created.
 */
const AFTER_HEALTHY_MS = 20_000;

/** The answer time of a service that nobody needs to wait for. It precedes any other time. */
const NO_WAIT = 0;
/** The answer time of a service that is not ready. It is later than any other time. */
const NOT_YET = Infinity;

/** The ids of the services that still crash, although all that they could wait for has started. */
export function hopelessLoops(view: View, deployment: Deployment): Set<string> {
  // Loops matter only while a client still waits for the services to start.
  if (deployment.ReachedAt || deployment.Step !== "judge") return new Set();
  const services = deployment.Services.flatMap(({ ID }) => view.get("service", ID) ?? []);
  const minRunMsById = new Map(deployment.Services.map(({ ID, MinRunMs }) => [ID, MinRunMs]));
  // Earlier tries do not count, because the person may have mended the cause since.
  const beganMs = timeMs(deployment.Until) - deployment.TimeoutMs;
  const looping = services.filter((service) =>
    isLooping(view, service, minRunMsById.get(service.ID), beganMs)
  );
  if (looping.length === 0) return new Set();

  const triesCountFromMs = Math.max(beganMs, othersAnswerMs(view, services, looping));
  // One looping service may need another, so all of them must have crashed since that time. Here
  // every exit counts as a crash, also one that `isLooping` excuses.
  const allHaveTried = looping.every((service) =>
    lastTriesMs(stateOfTasks(view, service).tasks, beganMs).every((triedMs) =>
      triedMs >= triesCountFromMs
    )
  );
  return new Set(allHaveTried ? looping.map(({ ID }) => ID) : []);
}

/**
 * Whether the service is in a crash loop.
 * @param minRunMs some programs work by exiting with 0 and being restarted. Such an exit after a
 * run of this length is no crash.
 */
function isLooping(
  view: View,
  service: Service,
  minRunMs: number | undefined,
  beganMs: number,
): boolean {
  if (service.Schedule) return false;
  return lastTriesMs(stateOfTasks(view, service, minRunMs).tasks, beganMs).length > 0;
}

/** The service's state, in which the failure of an update or of a hook does not count. */
function stateOfTasks(view: View, service: Service, minRunMs?: number): ServiceState {
  const countsFailedUpdate = false;
  return stateOf(view, service, countsFailedUpdate, minRunMs);
}

/**
 * When all services that the looping services may need are expected to answer. These are the
 * deployment's other `services`, and the "neighbours": all services on a looping one's networks.
 */
function othersAnswerMs(
  view: View,
  services: readonly Service[],
  looping: readonly Service[],
): number {
  // No service waits for its own dependents. Dependencies come first in the list.
  const stuck = new Set(looping.map(({ Spec }) => Spec.Name));
  for (const { Spec } of services) {
    if (awaitedServices(Spec).some(({ name }) => stuck.has(name))) stuck.add(Spec.Name);
  }
  const mayBeNeeded = ({ Spec }: Service) => !stuck.has(Spec.Name);
  const attachments = looping.flatMap(({ Spec }) => Spec.TaskTemplate?.Networks ?? []);
  const networkIds = new Set(attachments.map(({ Target = "" }) => Target));
  const neighbours = [...networkIds].flatMap((id) => [...servicesOnNetwork(view, id)]);
  return Math.max(
    ...services.filter(mayBeNeeded).map((service) => answersMs(view, service)),
    // The wait for a neighbour is limited, because another stack's service may be broken for good.
    ...neighbours.filter(mayBeNeeded).map((neighbour) =>
      Math.min(answersMs(view, neighbour), timeMs(neighbour.UpdatedAt) + SLOW_START_MS)
    ),
  );
}

/** For each crash loop among a service's tasks, when its last run began. Empty without a loop. */
function lastTriesMs(tasks: readonly Task[], beganMs: number): number[] {
  const slots = Map.groupBy(tasks, ({ Slot, NodeID }) => Slot ?? NodeID).values();
  const tries = [
    ...slots.map(lastTaskOfLoopMs),
    ...tasks.map((task) => lastRestartOfLoopMs(task, beganMs)),
  ];
  return tries.filter((triedMs) => triedMs !== undefined);
}

/**
 * When the last run began, for a loop within one task, whose node starts the same container again
 * and again. Undefined without such a loop.
 */
function lastRestartOfLoopMs(task: Task, beganMs: number): number | undefined {
  const { Status, DesiredState, CreatedAt } = task;
  const { InARow = 0, Count = 0, At: lastCrashAt, RanMs: lastRunMs = 0 } = Status.Restarts ?? {};
  // A long run resets `InARow`. `Count` lacks the last run, and an older task's includes its past.
  const hasLongRuns = lastRunMs >= LONG_RUN_MS && timeMs(CreatedAt) >= beganMs &&
    Count + 1 >= MAX_LONG_RUNS;
  // `isDown` means that the task lives on, but its program is between two runs.
  const isLoop = DesiredState === "running" && isDown(Status) &&
    (InARow >= MAX_SHORT_RUNS || hasLongRuns);
  return isLoop ? timeMs(lastCrashAt) - lastRunMs : undefined;
}

/**
 * When the last run began, for a loop under Swarm's rules, where each run is a task of its own.
 * Undefined without such a loop.
 * @param slot all tasks of one replica
 */
function lastTaskOfLoopMs(slot: readonly Task[]): number | undefined {
  const [last] = slot
    .filter(({ Status, RunningAt }) => RunningAt || Status.State === "failed")
    .sort((a, b) => timeMs(b.CreatedAt) - timeMs(a.CreatedAt));
  if (last?.Status.State !== "failed") return undefined;
  // The task that waits to replace the failed one has the number of failures in a row.
  const successor = slot.find(({ Replaces }) => Replaces === last.ID);
  const isLoop = (successor?.RestartCount ?? 0) >= MAX_SHORT_TASKS;
  return isLoop ? timeMs(last.RunningAt ?? last.CreatedAt) : undefined;
}

/** From when on nobody has to wait for the service: it should answer, or has done its work. */
function answersMs(view: View, service: Service): number {
  const { tasks, sinceMs, isHealthy, failure } = stateOfTasks(view, service);
  // A service that has failed for good will never answer.
  if (failure) return NO_WAIT;
  if (sinceMs === undefined || !isHealthy) return NOT_YET;
  const [check = "NONE"] = service.Spec.TaskTemplate?.ContainerSpec?.Healthcheck?.Test ?? [];
  const warmUpMs = check === "NONE" ? SLOW_START_MS : AFTER_HEALTHY_MS;
  const taskAnswersMs = ({ Status }: Task) =>
    timeMs(Status.Timestamp) + (Status.State === "running" ? warmUpMs : 0);
  return tasks.reduce((latest, task) => Math.max(latest, taskAnswersMs(task)), NO_WAIT);
}
