/** Chooses the one node for services that share namespaces or volumes. */
import type { Service } from "../../model/services/service.ts";
import { groupedTasks } from "../../model/services/sharing_group.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { nextTaskOf } from "../data/location/task_data.ts";
import type { Whereabouts } from "../data/location/whereabouts.ts";
import { whyRuledOut } from "../data/location/ruled_out.ts";
import { explainVolumesApart, waitsForData } from "../data/waits/reasons.ts";
import { explain, type Refusal } from "./filter.ts";
import { isAvailable } from "./filters.ts";
import { firstNode, flawsOf } from "./first_node.ts";
import { bindingData, isOn, needOf, refusalOn } from "./needs.ts";
import type { Pass } from "./new_data.ts";
import type { NodeInfo } from "./node_info.ts";
import { relocatesUntilMs, type Task } from "../../model/tasks/task.ts";
import { projectOf } from "../../model/stacks/project_home.ts";

export interface CommonNode {
  /** If no node suits all services, the node on which some of them run. */
  readonly nodeId: string | undefined;
  /** Why no node suits all services. */
  readonly refusal?: Wait;
  /** With a refusal: the data that binds the services. */
  readonly data?: readonly Whereabouts[];
}

export const isLive = ({ DesiredState, Status }: Task): boolean =>
  compareStates(DesiredState, "complete") <= 0 && !isTerminal(Status.State);

/** The group stays on its node for as long as that node suits all of it, or until its project moves. */
export function commonNode(
  services: readonly Service[],
  nodes: ReadonlyMap<string, NodeInfo>,
  pass: Pass,
): CommonNode {
  const { view } = pass;
  const tasks = services.flatMap((service) => groupedTasks(view, service))
    .sort((a, b) => a.CreatedAt + a.ID < b.CreatedAt + b.ID ? 1 : -1);
  const used = tasks.filter((task) => isLive(task) || task.Status.State === "complete")
    .flatMap(({ NodeID = "" }) => nodes.get(NodeID) ?? []);
  // A node that has yet to report to a new leader keeps its tasks.
  if (used[0]?.node.Status.State === "unknown") return { nodeId: used[0].node.ID };
  const needs = services.flatMap((service) => nextTasks(view, service))
    .map((task) => needOf(task, pass));
  const ids = new Set(tasks.map(({ ID }) => ID));
  const refusalOf = (info: NodeInfo) => refusalOn(info, needs, ({ ID }) => ids.has(ID), pass);
  const first = needs[0] && firstNode(needs[0].task, pass.group.nodes, pass);
  const stays = used.find((info) => !refusalOf(info));
  const isFree = tasks.every((task) =>
    !task.NodeID || !isLive(task) || relocatesUntilMs(task, pass.nowMs)
  );
  const followsProject = first && isFree && projectOf(services[0]!.Spec);
  if (stays && !followsProject) return { nodeId: stays.node.ID };
  const refusals: Refusal[] = [];
  const flaws = flawsOf(needs, pass);
  const ranked = [...nodes.values()].sort((a, b) =>
    Number(b === first) - Number(a === first) || flaws(a) - flaws(b) || a.active - b.active ||
    (a.node.ID < b.node.ID ? -1 : 1)
  );
  for (const info of ranked) {
    const refusal = refusalOf(info);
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

/** If the group's data keeps the task from the group's node, names the move that helps. */
export function dataConflict(
  task: Task,
  { nodeId = "", data = [] }: CommonNode,
  { view, nowMs }: Pass,
): Wait | undefined {
  const here = data.find((found) => isOn(found, nodeId));
  if (!here) return undefined;
  const away = data.find((found) => !isOn(found, nodeId));
  if (away) return explainVolumesApart(view, task, [here, away], nowMs);
  if (!whyRuledOut(view, task, view.get("node", nodeId)!)) return undefined;
  return waitsForData(view, task, { name: here.data.name, nodeId, refusal: "" }, nowMs);
}
