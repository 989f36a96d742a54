/** How far one service of a deployment has come. */
import { orchestrate } from "./orchestrate.ts";
import { isDirty } from "./dirty.ts";
import { waitsForPerson } from "../../model/data/data_waits.ts";
import { timeMs } from "../../model/meta.ts";
import {
  isJobMode,
  isRollingOut,
  modeOf,
  replicasOf,
  type Service,
} from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { failedForGood, finishedTasks, lastTasks } from "../../model/tasks/task_endings.ts";
import { healthFailure, poorHealth } from "../../model/tasks/task_health.ts";
import type { View } from "../../model/view.ts";
import { workingSchedule } from "../../model/services/schedule.ts";
import { isUp, startedMs, withKnownEnd } from "../../model/tasks/task_restarts.ts";
import { withoutLoop } from "../../model/tasks/clean_exits.ts";
import { isOnlyCreated } from "../../model/containers/kept_containers.ts";
import { isStoppedAtEngine } from "../../model/containers/engine_stop.ts";
import { isStopped } from "../../model/services/stopped.ts";

export interface ServiceState {
  /** The tasks of the current spec and run, without those on nodes that are down. */
  readonly tasks: readonly Task[];
  /** Since when all its tasks run, or have done their work. */
  readonly sinceMs: number | undefined;
  readonly isHealthy: boolean;
  /** Whether its update has yet to replace some tasks. */
  readonly hasOldTasks: boolean;
  /** Why waiting longer would not help. `sickness` counts only for a client that waits for health. */
  readonly failure: string | undefined;
  readonly sickness: string | undefined;
}

/** @param isChanged an unchanged service has the update status of an earlier deployment */
export function stateOf(
  view: View,
  service: Service,
  isChanged: boolean,
  minRunMs?: number,
): ServiceState {
  const run = service.JobStatus?.JobIteration.Index ?? 0;
  const nodeOf = ({ NodeID = "" }: Task) => view.get("node", NodeID);
  const all = [...view.tasksOfService(service.ID)].filter((task) => {
    const isLost = nodeOf(task)?.Status.State === "down" && task.Status.State !== "complete";
    return !isLost && (task.JobIteration?.Index ?? 0) === run;
  }).map((task) => withoutLoop(withKnownEnd(task), minRunMs));
  const tasks = all.filter((task) => !isDirty(service, task, nodeOf(task)));
  const isWanted = ({ DesiredState }: Task) => ["ready", "running"].includes(DesiredState);
  const wanted = tasks.filter(isWanted);
  // A stop at the engine is no fault of the version. Only a safe update must see it run.
  const judged = wanted.filter((task) => service.Hold || !isStoppedAtEngine(task));
  return {
    tasks,
    sinceMs: isJobMode(modeOf(service.Spec))
      ? (hasCompleted(service, tasks) ? 0 : undefined)
      : isOnlyCreated(service) && getsTasks(view, service)
      ? undefined
      : runsSince(service, tasks, judged, wanted.length - judged.length),
    isHealthy: !judged.some(({ Status }) => poorHealth(Status)),
    hasOldTasks: isRollingOut(service) && all.filter(isWanted).length > wanted.length,
    failure: (isChanged ? updateFailure(service) ?? hookFailure(wanted) : undefined) ??
      taskFailure(view, service, tasks),
    sickness: healthFailure(tasks),
  };
}

function runsSince(
  { Spec, Schedule }: Service,
  tasks: Task[],
  wanted: Task[],
  stopped: number,
): number | undefined {
  const running = wanted.filter(({ Status, DesiredState }) =>
    isUp(Status) && DesiredState === "running"
  );
  // A scheduled service rests after a run, whatever its result.
  const ended = (Schedule ? lastTasks : finishedTasks)(Spec, tasks);
  const count = modeOf(Spec) === "global" ? Number(!isStopped(Spec)) : replicasOf(Spec);
  if (running.length < wanted.length || running.length + ended.length + stopped < count) {
    return undefined;
  }
  // The orchestrator has yet to choose the replicas that stay, and can move the last one.
  if (modeOf(Spec) === "replicated" && count > 0 && running.length > count) return undefined;
  return running.reduce((last, task) => Math.max(last, startedMs(task)), 0);
}

/** A deployment starts no run of a scheduled job, so it waits for none. */
function hasCompleted({ Spec, Schedule }: Service, tasks: Task[]): boolean {
  if (Schedule || workingSchedule(Spec)) return true;
  const done = tasks.filter(({ Status }) => Status.State === "complete");
  const job = Spec.Mode?.ReplicatedJob;
  if (job) return done.length >= (job.TotalCompletions ?? job.MaxConcurrent ?? 1);
  return done.length > 0 && tasks.every((task) => done.some((one) => one.NodeID === task.NodeID));
}

const hookFailure = (tasks: readonly Task[]): string | undefined =>
  tasks.find(({ Status }) => isUp(Status) && Status.Fault?.Hook)?.Status.Fault?.Hook;

function updateFailure({ UpdateStatus }: Service): string | undefined {
  const { State, Message = "" } = UpdateStatus ?? {};
  if (State === "paused") return `service update paused: ${Message}`;
  if (State === "rollback_paused") return `service rollback paused: ${Message}`;
  return State === "rollback_completed" ? Message : undefined;
}

/** The orchestrator may not have seen the new spec yet. */
export function getsTasks(view: View, service: Service): boolean {
  const situation = { view, nowMs: timeMs(service.UpdatedAt), newId: () => "next" };
  return orchestrate(situation, service.ID).changes.some(({ op }) => op === "create");
}

function taskFailure(view: View, service: Service, tasks: Task[]): string | undefined {
  const stuck = tasks.find(waitsForPerson);
  if (stuck) return "it cannot get at its data";
  // A rollout has its own verdict, and a schedule has its next run.
  if (isRollingOut(service) || service.Schedule) return undefined;
  const failed = failedForGood(service.Spec, tasks);
  if (!failed) return undefined;
  if (getsTasks(view, service)) return;
  const cause = failed.Status.Err ?? "a task failed";
  // A safe update takes the failed version back, and has its own advice.
  if (service.Hold) return cause;
  return `${cause}, and its restart policy allows no other try: mend the cause, then use "fleet service update --force ${service.Spec.Name}"`;
}
