import { matches, parseConstraints } from "../../model/services/constraint.ts";
import type { Node } from "../../model/nodes/node.ts";
import { isMeshed, isProxied, isRollingOut, type Service } from "../../model/services/service.ts";
import type { TaskSpec } from "../../model/services/service_spec.ts";
import { endpointText, significant } from "../../model/services/significant_spec.ts";
import type { Task } from "../../model/tasks/task.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { isOfVersion } from "./restart.ts";
import { keepsSpecOfRun } from "../../model/tasks/task_endings.ts";
import { takesTraffic } from "../../model/tasks/task_restarts.ts";
import { outgrowsPlain } from "../../model/containers/plain.ts";
import { withReplicaVolumes } from "../../model/data/replica_volumes.ts";

/**
 * Whether a task must be replaced to match its service's spec (SwarmKit's IsTaskDirty). Service
 * labels, replica counts, restart policy and update settings never matter. New constraints matter
 * only if the task is unscheduled or its node violates them. New pull credentials matter only until
 * the task has pulled its image. An omitted field equals its default value.
 */
export function isDirty(service: Service, task: Task, node: Node | undefined): boolean {
  if (hasOldForm(service, task)) return true;
  if (keepsItsSpec(service, task)) return false;
  const pulled = ["ready", "starting", "running"].includes(task.Status.State);
  if (differs(service, task, pulled)) return true;
  const constraints = service.Spec.TaskTemplate?.Placement?.Constraints ?? [];
  if (sameList(constraints, task.Spec.Placement?.Constraints ?? [])) return false;
  // The constraints have changed, so replace a task that still waits for a node. Otherwise the
  // scheduler would place it by the old constraints in the task's own spec.
  if (!node || compareStates(task.Status.State, "assigned") < 0) {
    return !isTerminal(task.Status.State);
  }
  return !parseConstraints(constraints).every((constraint) => matches(constraint, node));
}

/**
 * Like {@link isDirty}, but ignores constraints and pull credentials. A task may run for weeks after
 * those have changed, and its end must not start an update then.
 */
export function hasOldSpec(service: Service, task: Task): boolean {
  return hasOldForm(service, task) ||
    (!keepsItsSpec(service, task) && differs(service, task, true));
}

/** A change of the replicas during an update keeps the spec's version, so that cannot tell. */
const hasOldForm = ({ Spec }: Service, { Plain }: Task): boolean => !!Plain && outgrowsPlain(Spec);

function keepsItsSpec(service: Service, task: Task): boolean {
  return (task.SpecVersion?.Index ?? 0) === (service.SpecVersion?.Index ?? 0) ||
    keepsSpecOfRun(service, task);
}

function differs(service: Service, task: Task, pulled: boolean): boolean {
  return !hasTemplate(task, service.Spec.TaskTemplate ?? NO_SPEC, pulled) ||
    endpointText(service.Spec.EndpointSpec) !== endpointText(task.EndpointSpec) ||
    lacksMesh(service, task);
}

/** A task with its replica's own anonymous volumes has the template too. */
function hasTemplate(task: Task, template: TaskSpec, pulled: boolean): boolean {
  const text = textOf(task.Spec, pulled);
  return text === textOf(template, pulled) ||
    text === textOf(withReplicaVolumes(template, task.Slot ?? task.NodeID), pulled);
}

/**
 * Whether a rollout must create a new task for the slot of `task`. True if the task is dirty (see
 * {@link isDirty}). Also true if the task has the desired spec but keeps failing. That can happen
 * after a resumed update, or after a rollback to a spec that never worked. The rollout replaces
 * such a task to test the spec, before stopping any task that still serves traffic.
 */
export function isOutdated(service: Service, task: Task, node: Node | undefined): boolean {
  if (isDirty(service, task, node)) return true;
  const { State } = task.Status;
  const isFailing = State === "running"
    ? !takesTraffic(task.Status)
    : isTerminal(State) || (task.RestartCount ?? 0) > 0;
  return isRollingOut(service) && !isOfVersion(service, task) && isFailing &&
    !keepsSpecOfRun(service, task);
}

/**
 * Whether the service has a domain but the task is not yet on the routing mesh's network. The proxy
 * needs that network to reach the task.
 */
export function lacksMesh(
  service: Service,
  { NetworksAttachments = [], Publishing }: Task,
): boolean {
  if (Publishing?.Via) return isProxied(service);
  const own = service.Spec.TaskTemplate?.Networks?.length ?? 0;
  return service.Domains !== undefined && isMeshed(service) && NetworksAttachments.length <= own;
}

const NO_SPEC: TaskSpec = {};

function sameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, i) => item === b[i]);
}

/** A cache of serialized specs, because a rollout compares every task in every pass. */
const TEXTS = { pulled: new WeakMap<TaskSpec, string>(), waiting: new WeakMap<TaskSpec, string>() };

function textOf(spec: TaskSpec, pulled: boolean): string {
  const kept = pulled ? TEXTS.pulled : TEXTS.waiting;
  const known = kept.get(spec);
  if (known !== undefined) return known;
  const text = JSON.stringify(significant(spec, pulled)) ?? "";
  kept.set(spec, text);
  return text;
}
