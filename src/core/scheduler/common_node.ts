/** Chooses the one node for services that share namespaces or volumes. */
import type { Service } from "../../model/service.ts";
import { groupedTasks } from "../../model/sharing_group.ts";
import { slotName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import { dataTitle } from "../../model/task_data.ts";
import { compareStates, isTerminal } from "../../model/task_state.ts";
import type { View } from "../../model/view.ts";
import type { Wait } from "../../model/wait.ts";
import { isLeft } from "../data/home.ts";
import { dataOf, nextTaskOf } from "../data/task_data.ts";
import type { Whereabouts } from "../data/whereabouts.ts";
import { obstacle } from "../data/obstacles.ts";
import { apart, waitsForData } from "../data/reasons.ts";
import { whereaboutsOf } from "../data/whereabouts.ts";
import { mayStartWithout } from "./data.ts";
import { explain, filtersFor, isAvailable } from "./filters.ts";
import type { Filter, Refusal } from "./filters.ts";
import type { Pass } from "./new_data.ts";
import { MANY_FAILURES, versionKey } from "./node_info.ts";
import type { NodeInfo } from "./node_info.ts";

export interface CommonNode {
  /** If no node suits all services, the node on which some of them run. */
  readonly nodeId: string | undefined;
  /** Why no node suits all services. */
  readonly refusal?: Wait;
  /** With a refusal: the data that binds the services. */
  readonly data?: readonly Whereabouts[];
}

/** A slot's next task, with all that it needs from a node. */
interface Need {
  readonly task: Task;
  readonly filters: readonly Filter[];
}

export const isLive = ({ DesiredState, Status }: Task): boolean =>
  compareStates(DesiredState, "complete") <= 0 && !isTerminal(Status.State);

/** The group stays on its node for as long as that node suits all of it. */
export function commonNode(
  services: readonly Service[],
  nodes: ReadonlyMap<string, NodeInfo>,
  pass: Pass,
): CommonNode {
  const { view, nowMs } = pass;
  const tasks = services.flatMap((service) => groupedTasks(view, service))
    .sort((a, b) => a.CreatedAt + a.ID < b.CreatedAt + b.ID ? 1 : -1);
  const used = tasks.filter((task) => isLive(task) || task.Status.State === "complete")
    .flatMap(({ NodeID = "" }) => nodes.get(NodeID) ?? []);
  // A node that has yet to report to a new leader keeps its tasks.
  if (used[0]?.node.Status.State === "unknown") return { nodeId: used[0].node.ID };
  const needs = services.flatMap((service) => nextTasks(view, service)).map((task): Need => ({
    task,
    filters: [...filtersFor(view, task, nowMs), ...bindingData(task, pass).map(dataFilter)],
  }));
  const stays = used.find((info) => !refusalOn(info, needs, tasks));
  if (stays) return { nodeId: stays.node.ID };
  const refusals: Refusal[] = [];
  for (const info of ranked(nodes, needs, pass)) {
    const refusal = refusalOn(info, needs, tasks);
    if (!refusal) return { nodeId: info.node.ID };
    refusals.push(refusal);
  }
  const data = needs.flatMap(({ task }) => bindingData(task, pass));
  return { nodeId: used.find(isAvailable)?.node.ID, refusal: explain(refusals), data };
}

/** A task with the current spec for each slot in use. A service that has ended counts once. */
function nextTasks(view: View, service: Service): Task[] {
  const all = groupedTasks(view, service)
    .sort((a, b) => a.Slot! - b.Slot! || a.Version.Index - b.Version.Index);
  const counted = all.some(isLive) ? all.filter(isLive) : all.slice(0, 1);
  return [...new Map(counted.map((task) => [task.Slot, task])).values()].map((task) => ({
    ...nextTaskOf(view, `${service.Spec.Name}.${task.Slot}`)!,
    SpecVersion: service.SpecVersion ?? { Index: 0 },
    EndpointSpec: service.Spec.EndpointSpec ?? {},
    NetworksAttachments: task.NetworksAttachments ?? [],
  }));
}

/** The existing data without which the task must not start. */
export function bindingData(task: Task, { view, claims }: Pass): Whereabouts[] {
  return dataOf(view, task)
    .flatMap((data) => whereaboutsOf(view, task, data, claims.get(data.name)) ?? [])
    .filter((found) => !mayStartWithout(view, task, [found]));
}

const isOn = ({ places }: Whereabouts, nodeId: string | undefined): boolean =>
  places.some(({ NodeID }) => NodeID === nodeId);

export function dataFilter(found: Whereabouts): Filter {
  const { name } = found.data;
  return {
    dynamic: false,
    passes: ({ node }) => isOn(found, node.ID),
    refusal: () => ({
      what: name,
      say: (count) => `${count} ${count === 1 ? "node lacks" : "nodes lack"} ${dataTitle(name)}`,
    }),
  };
}

/** If the group's data keeps the task from the group's node, names the move that helps. */
export function dataConflict(
  task: Task,
  { nodeId = "", data = [] }: CommonNode,
  { view, nowMs }: Pass,
): Wait | undefined {
  const here = data.find((found) => isOn(found, nodeId));
  if (!here) return undefined;
  const away = data.find((found) => !isOn(found, nodeId));
  if (away) return apart(view, task, [here, away], nowMs);
  if (!obstacle(view, task, view.get("node", nodeId)!)) return undefined;
  return waitsForData(view, task, { name: here.data.name, nodeId, refusal: "" }, nowMs);
}

/** Nodes with abandoned data or many failures come last, and the emptiest node comes first. */
function ranked(
  nodes: ReadonlyMap<string, NodeInfo>,
  needs: readonly Need[],
  { view, claims, nowMs }: Pass,
): NodeInfo[] {
  const volumes = needs.flatMap(({ task }) => dataOf(view, task))
    .flatMap(({ name }) => claims.get(name) ?? []);
  const flaws = (info: NodeInfo): number =>
    volumes.filter((volume) => isLeft(volume, info.node.ID)).length +
    needs.filter(({ task }) => info.failuresOf(versionKey(task), nowMs) >= MANY_FAILURES).length;
  return [...nodes.values()].sort((a, b) =>
    flaws(a) - flaws(b) || a.active - b.active || (a.node.ID < b.node.ID ? -1 : 1)
  );
}

/** Tries all of `needs` on a node, in the place of the group's `current` tasks. Books nothing. */
function refusalOn(
  info: NodeInfo,
  needs: readonly Need[],
  current: readonly Task[],
): Refusal | undefined {
  const replaced = current.filter(({ ID }) => info.has(ID));
  const added: Task[] = [];
  for (const task of replaced) info.count(task, -1);
  try {
    for (const { task, filters } of needs) {
      const refusal = filters.find((filter) => !filter.passes(info))?.refusal(info);
      if (refusal) {
        return { ...refusal, say: (...args) => `for ${slotName(task)}, ${refusal.say(...args)}` };
      }
      added.push({ ...task, GenericResources: info.claim(task) });
      info.count(added.at(-1)!, 1);
    }
    return undefined;
  } finally {
    for (const task of added) info.count(task, -1);
    for (const task of replaced) info.count(task, 1);
  }
}
