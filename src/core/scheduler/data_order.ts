/** Tasks that a move, a restore, a backup or a failover has stopped start in the order of `depends_on`. */
import { dependenciesOf, isOptional } from "../../model/services/dependencies.ts";
import { type Task, waitOf } from "../../model/tasks/task.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { isUp } from "../../model/tasks/task_restarts.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { hasRunAsIs, lackOf, tasksOf, waitsForServices } from "./dependencies.ts";
import type { Service } from "../../model/services/service.ts";
import { isRunning } from "../../model/services/service_status.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { projectOf } from "../../model/stacks/project_home.ts";
import { isAvailable } from "./filters.ts";
import { anchorsOf } from "./project_home.ts";
import { projectSwitches } from "../data/jobs/stop_order.ts";

/**
 * Why a task with data must let its dependencies start first. Its service has run, so it waits only
 * for those that are on their way, and never for a broken or stopped one. The restart after a crash
 * does not wait, nor does the successor of a task that still runs. A task without data waits only
 * for a dependency that stays on the task's last machine.
 */
export function waitsInOrder(view: View, task: Task): Wait | undefined {
  const service = view.get("service", task.ServiceID ?? "");
  if (service && projectSwitches(view, service).length > 0) {
    return { Kind: "data-busy", Problem: "waiting for the move of its project" };
  }
  if (!service || task.DesiredState !== "running" || task.NotBefore !== undefined) return undefined;
  const dependencies = dependenciesOf(service.Spec)
    .filter(({ condition }) => condition !== "service_completed_successfully");
  const left = leftBehind(view, service, task);
  if (left) return left;
  const wasAhead = view.get("task", task.Replaces ?? "")?.Renew === "data";
  if (dependencies.length === 0 || dataNames(task).length === 0 && !wasAhead) return undefined;
  const known = new Map<string, readonly Task[]>([[service.Spec.Name!, []]]);
  const unmet = dependencies.flatMap(({ name, condition }) => {
    const tasks = soundTasks(view, name, known);
    const why = tasks.length > 0 && lackOf(view.byName("service", name)!, tasks, condition);
    return why ? [{ name, why }] : [];
  });
  return unmet.length > 0 && hasRunAsIs(view, service) ? waitsForServices(unmet) : undefined;
}

/** A project's service does not leave its machine without a dependency that must wait for it. */
function leftBehind(view: View, service: Service, task: Task): Wait | undefined {
  const node = view.get("node", view.get("task", task.Replaces ?? "")?.NodeID ?? "");
  if (!node || isAvailable({ node }) || projectOf(service.Spec) === undefined) return undefined;
  const staysThere = (other: Service | undefined): boolean => {
    if (!other || !anchorsOf(view, other).includes(node.ID)) return false;
    const wanted = tasksOf(view, other).filter(({ DesiredState }) => DesiredState === "running");
    return wanted.length > 0 && !wanted.some((one) => isRunning(view, one));
  };
  const unmet = dependenciesOf(service.Spec)
    .filter(({ condition }) => condition !== "service_completed_successfully")
    .filter(({ name }) =>
      !isOptional(service.Spec, name) && staysThere(view.byName("service", name))
    )
    .map(({ name }) => ({ name, why: `it needs ${nodeName(node)}` }));
  return unmet.length > 0 ? waitsForServices(unmet) : undefined;
}

/**
 * The tasks of a service that run well, or start without a failure or a hindrance.
 * @param known the answers so far. A service has no tasks while it is examined, which ends a circle.
 */
function soundTasks(
  view: View,
  name: string,
  known: Map<string, readonly Task[]>,
): readonly Task[] {
  if (known.has(name)) return known.get(name)!;
  known.set(name, []);
  const isSound = (task: Task): boolean => {
    const { DesiredState, NodeID = "", NotBefore, Status } = task;
    if (!["ready", "running"].includes(DesiredState) || isTerminal(Status.State)) return false;
    if (view.get("node", NodeID)?.Status.State === "down") return false;
    const health = poorHealth(Status);
    if (isUp(Status) && !health) return true;
    if (NotBefore || Status.Restarts?.Count || health && health !== "starting") return false;
    const { Kind, Services = [] } = waitOf(task) ?? {};
    return Kind === undefined || Kind === "data-busy" ||
      Kind === "dependency" && Services.every((other) => soundTasks(view, other, known).length > 0);
  };
  const service = view.byName("service", name);
  known.set(name, service ? tasksOf(view, service).filter(isSound) : []);
  return known.get(name)!;
}
