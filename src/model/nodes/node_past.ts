/**
 * A summary of the tasks that a node was last assigned, which the node sends to the managers. If
 * the managers have an older state, for example from a backup, the summary lets them notice that.
 */
import * as v from "valibot";
import { fnv32 } from "../../base/fnv.ts";
import { type Infer, int, list, obj, str } from "../json.ts";
import type { TaskSpec } from "../services/service_spec.ts";
import { significant } from "../services/significant_spec.ts";
import type { Task } from "../tasks/task.ts";
import { compareStates, isTerminal } from "../tasks/task_state.ts";

const MAX_SERVICES = 5_000;

/**
 * Says how far the cluster's history had got when the leader last sent tasks to a node. `index` is
 * the position in the raft log. `seal` proves that a manager has made the stamp, so that a node
 * cannot invent one.
 */
export const Stamp = obj({ index: int, seal: str });
export type Stamp = Infer<typeof Stamp>;

/** One service on the node, described by its newest task there. */
const ServiceOnNode = obj({
  name: str,
  taskId: str,
  image: str,
  fingerprint: int,
  /** The number of its replicas on the node that run, or are about to. */
  running: int,
});
export type ServiceOnNode = Infer<typeof ServiceOnNode>;

export const NodePast = obj({
  stamp: Stamp,
  services: v.pipe(list(ServiceOnNode), v.maxLength(MAX_SERVICES)),
});
export type NodePast = Infer<typeof NodePast>;

/**
 * Fields that can differ between equal containers: a restart raises `ForceUpdate`, and the leader
 * changes the spelling of labels for the node.
 */
const UNCOMPARED: ReadonlySet<string> = new Set(["ForceUpdate", "Labels"]);

/** Equal for specs whose containers have the same image, settings and files. */
export function fingerprintOf(spec: TaskSpec): number {
  const compared = (key: string, value: unknown) => UNCOMPARED.has(key) ? undefined : value;
  return fnv32(JSON.stringify(significant(spec, true), compared));
}

/** Whether a task runs, or is about to. */
export const isToRun = ({ DesiredState, Status }: Task): boolean =>
  compareStates(DesiredState, "shutdown") < 0 && !isTerminal(Status.State);

/** How many different replicas the tasks belong to. A task and its replacement count once. */
export const countSlots = (tasks: readonly Task[]): number =>
  new Set(tasks.map(({ Slot }) => Slot)).size;

/** Summarises the node's tasks by service. @param tasks the node's tasks, with its own statuses */
export function pastOf({ index, seal }: Stamp, tasks: readonly Task[]): NodePast {
  const ofServices = tasks.filter(({ ServiceID }) => ServiceID !== undefined);
  const byName = Map.groupBy(ofServices, (task) => task.ServiceAnnotations?.Name ?? "");
  const services = [...byName].map(([name, own]) => serviceOnNode(name, own));
  return { stamp: { index, seal }, services: services.slice(0, MAX_SERVICES) };
}

function serviceOnNode(name: string, tasks: readonly Task[]): ServiceOnNode {
  const running = tasks.filter(isToRun);
  const candidates = running.length > 0 ? running : tasks;
  const newest = candidates.reduce((a, b) => b.CreatedAt > a.CreatedAt ? b : a);
  return {
    name,
    taskId: newest.ID,
    image: newest.Spec.ContainerSpec?.Image ?? "",
    fingerprint: fingerprintOf(newest.Spec),
    running: countSlots(running),
  };
}
