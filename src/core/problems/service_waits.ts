/** The problem of a service whose tasks wait for a node or for their data. */
import { isWanted, reasonsOf, sinceMs } from "./failures.ts";
import { shellWord } from "../../base/shell_words.ts";
import type { View } from "../../model/view.ts";
import { type Task, waitOf } from "../../model/tasks/task.ts";
import { dataAdvice } from "../../model/data/data_waits.ts";
import { awaitedBy } from "../../model/services/dependencies.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { reservationOf } from "../data/jobs/reservation.ts";
import { action, type Problem, START_MS } from "../../model/problem.ts";
import { awaitedNodes, idleMachines, nodesOf } from "./absent_nodes.ts";
import { changeStep } from "./change_step.ts";
import type { Action, NextStep } from "../../model/app_verdict.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Service } from "../../model/services/service.ts";
import { projectSwitches } from "../data/jobs/stop_order.ts";
import { withCause } from "../../base/errors.ts";

/** A longer wait for a node is an error. */
export const PENDING_MS = 5_000;

export const isLate = (task: Task, nowMs: number): boolean => nowMs - sinceMs(task) > PENDING_MS;

export function waitsUnplanned(view: View, task: Task, nowMs: number): boolean {
  if (task.Status.State !== "pending" || !isWanted(task)) return false;
  if (waitsForStart(view, task, nowMs) || waitsForJob(view, task)) return false;
  return isLate(task, nowMs) || (Boolean(task.Status.Err) && task.DesiredState !== "ready");
}

/** A wait for services that are still on their way is no fault. Each of them tells its own trouble. */
function waitsForStart(view: View, task: Task, nowMs: number): boolean {
  const isOnItsWay = (name: string) =>
    [...view.tasksOfService(view.byName("service", name)?.ID ?? "")]
      .some((one) => isWanted(one) && !isTerminal(one.Status.State));
  const awaited = awaitedBy(task);
  return awaited.length > 0 && awaited.every(isOnItsWay) && nowMs - sinceMs(task) < START_MS;
}

/** A move, a backup or a restore stops tasks by plan. A job without progress has its own problem. */
function waitsForJob(view: View, task: Task): boolean {
  if (waitOf(task)?.Kind !== "data-busy") return false;
  const service = view.get("service", task.ServiceID ?? "");
  return service && projectSwitches(view, service).length > 0 || dataNames(task).some((name) => {
    const job = reservationOf(view.get("volume", name));
    return job !== undefined && !job.IsStuck;
  });
}

export function waiting(
  view: View,
  service: Service,
  tasks: readonly Task[],
  change: Action,
): Omit<Problem, "Subject" | "Severity"> {
  const [waits] = tasks.flatMap((task) => dataAdvice(task) ?? []);
  const [awaited] = tasks.flatMap(awaitedBy).sort();
  const usedNodes = nodesOf(view, [...view.tasksOfService(service.ID)]);
  const idle = idleMachines(view);
  const containers = tasks.length === 1 ? "its container" : `${tasks.length} of its containers`;
  const Next = awaited || idle.length > 0 ? undefined : stepToFit(service, tasks);
  return waits
    ? {
      Kind: "data-wait",
      Title: "Tasks wait for their data",
      Sentence: waits.problem,
      WayOut: waits.advice,
      Nodes: [...new Set([...awaitedNodes(tasks), ...idle])],
      Tasks: tasks.length,
      Actions: [action("Volumes", "#/volumes", "viewer")],
    }
    : {
      Kind: "node-wait",
      Title: "Tasks wait for a machine",
      Sentence: withCause(`${tasks.length} of its tasks fit no node`, reasonsOf(tasks)),
      Plain: awaited
        ? reasonsOf(tasks)
        : withCause(`no machine can run ${containers}`, reasonsOf(tasks)),
      Cause: reasonsOf(tasks),
      Nodes: [...new Set([...awaitedNodes(tasks), ...usedNodes, ...idle])],
      WayOut: awaited ? `fleet diagnose ${shellWord(awaited)}` : wayToFit(tasks, idle),
      ...(Next && { Next }),
      Tasks: tasks.length,
      Actions: [action("Machines", "#/nodes", "viewer"), change],
    };
}

/** Names constraints and reservations only if the service has some. */
function wayToFit(tasks: readonly Task[], [idle]: readonly string[]): string {
  const [command] = tasks.flatMap((task) => waitOf(task)?.Command ?? []);
  if (command) return command;
  if (idle) return `fleet node update --availability active ${shellWord(idle)}`;
  const hasRules = tasks.some(({ Spec }) =>
    Spec.Placement?.Constraints?.length || Object.keys(Spec.Resources?.Reservations ?? {}).length
  );
  return hasRules
    ? "change its constraints or reservations, or add a node that fits"
    : "give a node what it lacks, or add a node that fits";
}

/** Undefined if the wait names its own command. */
function stepToFit(service: Service, tasks: readonly Task[]): NextStep | undefined {
  if (tasks.some((task) => waitOf(task)?.Command)) return undefined;
  const { Placement, Resources } = tasks[0]!.Spec;
  const flags = [
    Placement?.Constraints?.length && "--constraint-rm CONSTRAINT",
    Resources?.Reservations?.MemoryBytes && "--reserve-memory SIZE",
    Resources?.Reservations?.NanoCPUs && "--reserve-cpu CPUS",
  ].filter(Boolean);
  if (flags.length === 0) {
    return { Aim: "To see which machines take apps", Command: "fleet node ls" };
  }
  const name = shellWord(service.Spec.Name ?? service.ID);
  const Command = `fleet service update ${flags.join(" ")} ${name}`;
  return changeStep(service, "Add a machine that fits. Or, to ask for less", Command);
}
