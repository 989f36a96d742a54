import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { type Condition, dependenciesOf, isOptional } from "../../model/services/dependencies.ts";
import { isJobMode, isPaused, modeOf, type Service } from "../../model/services/service.ts";
import type { TaskSpec } from "../../model/services/service_spec.ts";
import { significant } from "../../model/services/significant_spec.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { type Task, waitOf } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { keepsUnhealthy, poorHealth } from "../../model/tasks/task_health.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { isDown } from "../../model/tasks/task_restarts.ts";
import { isOnlyRestarted } from "./revival.ts";
import { isKeptForLaterStart, isOnlyCreated } from "../../model/containers/kept_containers.ts";
import { isStopped, wantsNoTasks } from "../../model/services/stopped.ts";
import { isStoppedAtEngine } from "../../model/containers/engine_stop.ts";

/**
 * Returns why a service's tasks must not start yet; undefined if they may.
 *
 * The conditions `service_started` and `service_healthy` are enforced until the service has run
 * once. Under Compose's rules and in a safe update, a changed service also waits for a dependency
 * that is just starting, but not for a broken or stopped one. `service_completed_successfully` is
 * enforced again on each update: the new tasks wait for that dependency (a setup job), unless the
 * job was removed or scaled to 0. A mere restart does not wait for one that has failed.
 */
export function waitsFor(view: View, serviceId: string | undefined): Wait | undefined {
  const service = serviceId === undefined ? undefined : view.get("service", serviceId);
  if (!service) return undefined;
  const dependencies = dependenciesOf(service.Spec);
  if (dependencies.length === 0 || hasRunAsIs(view, service)) return undefined;
  const ranBefore = hasRun(view, service);
  const keepsOrder = followsCompose(service.Spec.Labels) || service.Hold !== undefined;
  const last = lastRun(view, service);
  const isRestart = last !== undefined && isOnlyRestarted(service, last);
  const unmet: Unmet[] = [];
  for (const { name, condition } of dependencies) {
    const other = view.byName("service", name);
    // The service has run before, so don't wait for a setup job that was removed or scaled to 0.
    if (ranBefore && (!other || wantsNoTasks(other.Spec))) continue;
    const mayFail = isOptional(service.Spec, name) ||
      isRestart && condition === "service_completed_successfully";
    if (mayFail && isGivenUp(view, other, condition)) continue;
    const why = !other
      ? "there is no such service"
      : condition === "service_completed_successfully"
      ? lackOf(other, tasksOf(view, other), condition)
      : (ranBefore ? undefined : lackOf(other, tasksOf(view, other), condition)) ??
        (keepsOrder ? lackOfStart(view, other, condition) : undefined);
    if (why !== undefined) unmet.push({ name, why });
    else if (other && keepsOrder && condition === "service_completed_successfully") {
      const isNew = ({ name }: Unmet) => ![...dependencies, ...unmet].some((d) => d.name === name);
      unmet.push(...startingBehind(view, other).filter(isNew));
    }
  }
  return unmet.length > 0 ? waitsForServices(unmet) : undefined;
}

/** The starting dependencies of a finished migration, which no longer holds an app back for them. */
function startingBehind(view: View, migration: Service): Unmet[] {
  return dependenciesOf(migration.Spec).flatMap(({ name, condition }) => {
    const other = view.byName("service", name);
    if (!other || wantsNoTasks(other.Spec) || condition === "service_completed_successfully") {
      return [];
    }
    const why = lackOfStart(view, other, condition);
    return why === undefined ? [] : { name, why };
  });
}

/** A service that was stopped begins anew: it waits again, and must complete again. */
export const tasksOf = (view: View, { ID }: Service): Task[] =>
  [...view.tasksOfService(ID)].filter((task) => !isKeptForLaterStart(task));

type Unmet = { readonly name: string; readonly why: string };

export const waitsForServices = (unmet: readonly Unmet[]): Wait => ({
  Kind: "dependency",
  Problem: `waiting for ${unmet.map(({ name, why }) => `${name} (${why})`).join(", ")}`,
  Services: unmet.map(({ name }) => name),
});

/** Whether Docker Compose would stop waiting for a dependency that is not required. */
function isGivenUp(view: View, service: Service | undefined, condition: Condition): boolean {
  if (!service || wantsNoTasks(service.Spec)) return true;
  const tasks = tasksOf(view, service)
    .filter((task) => isCurrent(service, task) && hasSpecOf(service, task));
  // An earlier failure does not count once the service is updated, or started again.
  const newest = tasks.filter(({ SpecVersion }) =>
    SpecVersion?.Index === service.SpecVersion?.Index
  );
  return tasks.some((task) =>
    task.DesiredState === "running" && poorHealth(task.Status) === "unhealthy" &&
      condition === "service_healthy" ||
    isDown(task.Status) && (condition === "service_healthy" || startsAgain(task.Status)) ||
    newest.includes(task) && ["failed", "rejected"].includes(task.Status.State)
  );
}

/** As {@link lackOf}, but only while the service's present spec starts, and nothing hinders that. */
function lackOfStart(view: View, service: Service, condition: Condition): string | undefined {
  const { Spec, Schedule, Hold } = service;
  if (Schedule || isJobMode(modeOf(Spec)) || isOnlyCreated(service)) return undefined;
  const tasks = tasksOf(view, service)
    .filter((task) => task.DesiredState !== "remove" && hasSpecOf(service, task));
  // A task without a node may need a port or room that only its dependent's update frees.
  const isOnItsWay = (task: Task) =>
    !isTerminal(task.Status.State) && task.DesiredState !== "shutdown" &&
    !isStoppedAtEngine(task) &&
    ["dependency", "data-busy", undefined].includes(waitOf(task)?.Kind) &&
    view.get("node", task.NodeID ?? "")?.Status.State !== "down";
  // The orchestrator may not have seen the spec yet.
  const isStarting = tasks.length > 0
    ? tasks.some(isOnItsWay)
    : !isPaused(service) && (modeOf(Spec) === "replicated" ||
      tasksOf(view, service).some(({ DesiredState }) => DesiredState === "running"));
  // In a safe update, a service may be unhealthy until the timeout.
  return isStarting && !isGivenUp(view, service, Hold ? "service_started" : condition)
    ? lackOf(service, tasks, condition)
    : undefined;
}

function hasRun(view: View, service: Service): boolean {
  for (const { Status, RunningAt } of tasksOf(view, service)) {
    if (["running", "complete", "failed"].includes(Status.State)) return true;
    // The state `shutdown` does not prove that the task ran: a task that was replaced before it
    // started has this state too. So also check `RunningAt`.
    if (Status.State === "shutdown" && RunningAt !== undefined) return true;
  }
  return false;
}

/**
 * True if the service is unchanged since it last ran. Its new tasks are then only restarts or
 * moves. They must start even if a dependency is being rerun or has failed; see `data_order.ts`.
 */
export function hasRunAsIs(view: View, service: Service): boolean {
  const last = lastRun(view, service);
  return last !== undefined && hasSpecOf(service, last);
}

/** A task of the newest spec that has run. */
function lastRun(view: View, service: Service): Task | undefined {
  const versionOf = (task: Task) => task.SpecVersion?.Index ?? 0;
  let newest: Task | undefined;
  for (const task of tasksOf(view, service)) {
    if (task.RunningAt === undefined || !isCurrent(service, task)) continue;
    if (!newest || versionOf(task) > versionOf(newest)) newest = task;
  }
  return newest;
}

/** Describes how far the service is from meeting the condition; undefined if it is met. */
export function lackOf(
  service: Service,
  all: readonly Task[],
  condition: Condition,
): string | undefined {
  const tasks = all.filter((task) => isCurrent(service, task));
  if (condition === "service_completed_successfully") {
    const done = tasks.filter((task) =>
      task.Status.State === "complete" && hasSpecOf(service, task)
    ).length;
    const wanted = wantedCompletions(service, tasks);
    return done >= wanted ? undefined : `${done} of ${wanted} completed`;
  }
  // By Swarm's rules a task is `starting` until it is healthy. By Compose's it runs from its start.
  const needsHealth = condition === "service_healthy";
  const runsAtOnce = keepsUnhealthy(service.Spec.TaskTemplate?.ContainerSpec);
  const least = needsHealth || runsAtOnce ? "running" : "starting";
  const isSick = ({ Status }: Task) =>
    needsHealth ? poorHealth(Status) !== undefined : isDown(Status) && !startsAgain(Status);
  const met = tasks.filter((task) => !isSick(task)).some(({ Status: { State } }) =>
    State === "complete" || (!isTerminal(State) && compareStates(State, least) >= 0)
  );
  if (met) return undefined;
  const furthest = tasks.map(({ Status }) => Status.State).filter((state) => !isTerminal(state))
    .sort(compareStates).at(-1);
  return tasks.find(isSick)?.Status.Message ?? furthest ??
    (isStopped(service.Spec) ? "stopped" : "no task yet");
}

/** A program that ends at once and is restarted has started, although no manager may see it up. */
const startsAgain = ({ Restarts }: Task["Status"]): boolean => (Restarts?.Count ?? 0) > 0;

/** Whether a task belongs to the current run of a job. Always true if the service is not a job. */
export function isCurrent(service: Service, task: Task): boolean {
  if (!isJobMode(modeOf(service.Spec))) return true;
  return (task.JobIteration?.Index ?? 0) === (service.JobStatus?.JobIteration.Index ?? 0);
}

/**
 * True if the task has the service's current spec. This matters when other services wait for this
 * service to complete: after an update, tasks that completed with the old spec no longer count.
 * Always true for jobs, because `isCurrent` already excludes the tasks of earlier runs.
 */
export function hasSpecOf({ Spec }: Service, task: Task): boolean {
  if (isJobMode(modeOf(Spec))) return true;
  const text = (spec: TaskSpec) => JSON.stringify(significant(spec, true));
  return text(Spec.TaskTemplate ?? {}) === text(task.Spec);
}

function wantedCompletions(service: Service, tasks: readonly Task[]): number {
  const job = service.Spec.Mode?.ReplicatedJob;
  if (job) return job.TotalCompletions ?? job.MaxConcurrent ?? 1;
  if (!service.Spec.Mode?.GlobalJob) return 1;
  const wanted = tasks.filter(({ DesiredState }) => DesiredState === "complete");
  return Math.max(1, wanted.length);
}
