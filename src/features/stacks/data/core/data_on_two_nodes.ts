/**
 * Refuses a deployment after which a service would need data that is on two nodes, and names the
 * move that mends this.
 */
import { matesTasks } from "@/src/core/data/location/node_tasks.ts";
import { moveTargets } from "@/src/core/data/jobs/move_targets.ts";
import { whyRuledOut } from "@/src/core/data/location/ruled_out.ts";
import { explainVolumesApart } from "@/src/core/data/waits/reasons.ts";
import { nextTaskOf } from "@/src/core/data/location/task_data.ts";
import { Claims } from "@/src/core/scheduler/claims.ts";
import { bindingData, isOn, type Trial } from "@/src/core/scheduler/needs.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { ownerNames } from "@/src/model/services/sharing.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";

/** A volume or folder that ties a task to the nodes that have it, which are its `places`. */
type BindingData = ReturnType<typeof bindingData>[number];

/**
 * One refusal for each move of data that must come first. There is no refusal for a stack that
 * follows Swarm's rules, or if no move that is possible now would help. The service's task then
 * waits instead.
 * @param before the cluster as it is
 * @param after the cluster after the deployment's writes
 * @param names the names of the services to check
 */
export function dataOnTwoNodesRefusals(
  before: View,
  after: View,
  names: readonly string[],
  nowMs: number,
): string[] {
  const trial = { view: after, claims: new Claims(after, nowMs), nowMs };
  const refusals = names.flatMap((name) => refusalFor(name, before, trial) ?? []);
  return [...new Set(refusals)];
}

/** Two volumes or folders on different nodes, of which one must move to the other's node. */
interface Move {
  readonly staying: BindingData;
  readonly moving: BindingData;
}

/** Undefined if the service needs no move. `trial` is the scheduler's view after the writes. */
function refusalFor(service: string, before: View, trial: Trial): string | undefined {
  const { view: after, nowMs } = trial;
  const task = taskToCheck(after, service);
  if (!task) return undefined;
  // "Mates" are the services that share its data or namespaces, and so need the same node.
  const group = ownersFirst([task, ...matesTasks(after, task)]);
  const neededData = group.flatMap((member) => bindingData(member, trial));
  const move = unitingMoves(neededData).find((move) => isPossible(move, group, before, after));
  if (!move) return undefined;
  // The refusal borrows the words with which the task would wait, and the command for the move.
  const wait = explainVolumesApart(before, task, [move.staying, move.moving], nowMs);
  if (wait.Kind !== "data-apart") return undefined;
  const services = group.map((member) => member.ServiceAnnotations?.Name).join(" with ");
  return `service ${services} needs one node, but ${wait.Problem}: run "${wait.Command}" first`;
}

/** The next task of the service's first replica. Undefined for a service that is not checked. */
function taskToCheck(view: View, service: string): Task | undefined {
  const { Labels, Mode } = view.byName("service", service)?.Spec ?? {};
  if (!followsCompose(Labels)) return undefined;
  const hasNoFirstReplica = Mode?.Global || Mode?.Replicated?.Replicas === 0;
  if (hasNoFirstReplica) return undefined;
  // Replicas are numbered from 1, but those of a job from 0.
  const firstSlot = Mode?.ReplicatedJob ? 0 : 1;
  return nextTaskOf(view, `${service}.${firstSlot}`);
}

/**
 * Puts the tasks that use another service's volumes or namespaces last. The first task's data stays
 * where it is if possible, and the data of the owning service is more often a database.
 */
function ownersFirst(tasks: Task[]): Task[] {
  const rank = ({ Spec }: Task): number => ownerNames(Spec).length > 0 ? 1 : 0;
  return tasks.sort((a, b) => rank(a) - rank(b));
}

/**
 * The two moves that would bring separated data together, the preferred one first. Empty if one
 * node has all the data.
 */
function unitingMoves([first, ...others]: readonly BindingData[]): Move[] {
  if (!first) return [];
  const areTogether = first.places.some(({ NodeID }) => others.every((data) => isOn(data, NodeID)));
  if (areTogether) return [];
  const elsewhere = others.find((data) => !isOn(data, firstNodeId(first)))!;
  return [{ staying: first, moving: elsewhere }, { staying: elsewhere, moving: first }];
}

/** Whether the target can take the data now, and may run all the tasks after the deployment. */
function isPossible(
  { staying, moving }: Move,
  tasks: readonly Task[],
  before: View,
  after: View,
): boolean {
  const target = moveTargets(before, moving.data.name, firstNodeId(moving))
    .find((node) => node.ID === firstNodeId(staying));
  return target !== undefined && tasks.every((task) => !whyRuledOut(after, task, target));
}

const firstNodeId = ({ places }: BindingData): string => places[0]!.NodeID;
