/**
 * Answers "could these tasks, or this app, run on that node?" with the scheduler's own filters.
 * Callers must check that the data is on the node, and that the node is ready and active.
 */
import { timeMs } from "../../model/meta.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { isOneOff } from "../../model/services/one_off.ts";
import { sharingOf } from "../../model/services/sharing.ts";
import { projectOf } from "../../model/stacks/project_home.ts";
import { attachmentsOf } from "../../model/tasks/attachments.ts";
import { slotName, type Task } from "../../model/tasks/task.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import type { View } from "../../model/view.ts";
import { ownAndComingTasks } from "../data/location/node_tasks.ts";
import { whyRuledOut } from "../data/location/ruled_out.ts";
import { nextTaskOf, STACK_LABEL } from "../data/location/task_data.ts";
import { sayOfNode } from "./filter.ts";
import { filtersOfNeeds } from "./filters.ts";
import { NodeInfo } from "./node_info.ts";
import { versionFilter } from "./platform_filters.ts";
import { fixedTies, folderTies, recordsAround } from "../data/location/project_folders.ts";

export type Fit = { readonly fits: true } | Misfit;

/** The first task that could not run on the node. */
export interface Misfit {
  readonly fits: false;
  /** The task's replica, such as `shop_db.1`. */
  readonly slot: string;
  /** The kind of wait that the task would have there. */
  readonly cause: Wait["Kind"];
  /** A sentence that names the replica, the node, and what is missing. */
  readonly problem: string;
  /** The command after which the task would fit, if there is one. */
  readonly command: string | undefined;
}

/** The problem and its way out, as one sentence. */
export function misfitText({ problem, command }: Misfit): string {
  return command ? `${problem}: first run ${command}` : problem;
}

/**
 * Whether the successors of all these tasks could run on the node together.
 * @param ahead tasks that would get their room on the node first
 */
export function fitOfTasks(
  view: View,
  tasks: readonly Task[],
  node: Node,
  ahead: readonly Task[] = [],
): Fit {
  return ruledOut(view, tasks, node) ?? filtered(view, tasks, node, ahead) ?? { fits: true };
}

/**
 * Whether the app could run on the node, if it moved there with its folders and its home. The first
 * replica of each service counts. Global services and one-off commands do not move.
 */
export function fitOfApp(view: View, stack: string, node: Node): Fit {
  const tasks = [...view.all("service")]
    .filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack && !isOneOff(Spec))
    .filter(({ Spec }) => !Spec.Mode?.Global && !Spec.Mode?.GlobalJob)
    .map(({ Spec }) => `${Spec.Name}.1`).sort()
    .flatMap((slot) => nextTaskOf(view, slot) ?? []);
  const keepingTies = tasks.filter((task) => !followsItsProject(view, task));
  return ruledOut(view, keepingTies, node) ?? filtered(view, tasks, node) ?? { fits: true };
}

/**
 * A project takes its services' ties to its machine along. It cannot take a container outside fleet,
 * or a folder that is no app's data, such as a read-only `/mnt/films`.
 */
function followsItsProject(view: View, task: Task): boolean {
  if (projectOf(view.get("service", task.ServiceID ?? "")?.Spec) === undefined) return false;
  if (sharingOf(task.Spec.ContainerSpec).some(({ kind }) => kind === "container")) return false;
  const isData = (path: string): boolean =>
    recordsAround(view, path).some(({ Places }) => Places.some(({ Users }) => Users?.length));
  return folderTies(view, task).every(({ name }) => isData(name));
}

function ruledOut(view: View, tasks: readonly Task[], node: Node): Misfit | undefined {
  for (const task of tasks) {
    const reason = whyRuledOut(view, task, node, fixedTies);
    if (reason === undefined) continue;
    const problem = `${reason}, so it cannot run on ${nodeName(node)}`;
    return { fits: false, slot: slotName(task), cause: "constraints", problem, command: undefined };
  }
  return undefined;
}

/** Places the tasks on the node one after the other, so that each sees the load of those before. */
function filtered(
  view: View,
  tasks: readonly Task[],
  node: Node,
  ahead: readonly Task[] = [],
): Misfit | undefined {
  const bySlot = new Map(tasks.map((task) => [slotKey(task), task]));
  const needs = [...bySlot.values()].map((present) => {
    const task = successorOf(view, present);
    // The time only ends the memory of failed starts, and a new `NodeInfo` has none.
    const filters = filtersOfNeeds(view, task, timeMs(task.CreatedAt));
    // Data cannot go to a node of another version, so only its own tasks fit.
    filters.push(versionFilter((nodeId) => nodeId === present.NodeID));
    return { slot: slotName(present), task, filters };
  });
  const info = new NodeInfo(node);
  // Most tasks reserve nothing, and then the node's load does not matter.
  if (needs.some(({ filters }) => filters.some(({ dynamic }) => dynamic))) {
    const bookedSlots = new Set<string>();
    for (const other of ownAndComingTasks(view, node.ID)) {
      const stays = compareStates(other.DesiredState, "complete") <= 0;
      if (!stays || bySlot.has(slotKey(other))) continue;
      info.book(other);
      bookedSlots.add(slotKey(other));
    }
    for (const other of ahead) {
      if (bySlot.has(slotKey(other)) || bookedSlots.has(slotKey(other))) continue;
      info.count(successorOf(view, other), 1);
      bookedSlots.add(slotKey(other));
    }
  }
  for (const { slot, task, filters } of needs) {
    const refusal = filters.find((filter) => !filter.passes(info))?.refusal(info);
    if (refusal) {
      const problem = `${slot} cannot run on ${nodeName(node)} (${sayOfNode(refusal, node)})`;
      const { cause = "other", command } = refusal;
      return { fits: false, slot, cause, problem, command };
    }
    info.count({ ...task, GenericResources: info.claim(task) }, 1);
  }
  return undefined;
}

/** The tasks of a global service have one key, because each node has a single one. */
const slotKey = ({ ServiceID, ID, Slot }: Task): string => `${ServiceID ?? ID}.${Slot}`;

/** The task that would replace this one: without a node, and with its service's current spec. */
function successorOf(view: View, { NodeID: _, ...task }: Task): Task {
  const service = view.get("service", task.ServiceID ?? "");
  if (!service) return task;
  return {
    ...task,
    DesiredState: "running",
    Spec: service.Spec.TaskTemplate ?? {},
    EndpointSpec: service.Spec.EndpointSpec ?? {},
    NetworksAttachments: attachmentsOf(view, service),
  };
}
