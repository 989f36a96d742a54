/** Brings a project's running tasks to its node. Tasks with data get there by the rules on data. */
import { getsAgentSocket } from "../../model/containers/bind_settings.ts";
import { isKeptForLaterStart } from "../../model/containers/kept_containers.ts";
import { timeText } from "../../model/meta.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { servicesOfProject } from "../../model/relations.ts";
import {
  isJobMode,
  isPaused,
  isRollingOut,
  modeOf,
  type Service,
} from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { dataTitle } from "../../model/data/task_data.ts";
import { runsAtMostOnce } from "../../model/tasks/task_endings.ts";
import type { Change, View } from "../../model/view.ts";
import { whyRuledOut } from "../data/location/ruled_out.ts";
import { firstTaskOf } from "../data/location/project_data.ts";
import { foundData } from "../data/location/whereabouts.ts";
import { Claims } from "./claims.ts";
import { isLive } from "./common_node.ts";
import { sayOfNode } from "./filter.ts";
import { bundleNeeds } from "./first_node.ts";
import { isOn, type Need, refusalOn } from "./needs.ts";
import { isBooked, NodeInfo } from "./node_info.ts";

/** A service that runs on another node than its project. */
export interface Stray {
  readonly service: Service;
  /** Why it stays there. */
  readonly reason: string | undefined;
  /** The command that lets it follow, if there is one. */
  readonly command: string | undefined;
}

const placedTasks = (view: View, { ID }: Service): Task[] =>
  [...view.tasksOfService(ID)].filter((task) => task.NodeID !== undefined && isLive(task));

export function straysOf(view: View, project: string, node: Node, nowMs: number): Stray[] {
  const trial = { view, nowMs, claims: new Claims(view, nowMs) };
  const info = new NodeInfo(node);
  for (const task of view.tasksOfNode(node.ID)) if (isBooked(task)) info.book(task);
  const hasData = (service: Service): number =>
    Number(dataFor(view, firstTaskOf(view, service)).length > 0);
  // Services with data can run nowhere else, so they get their room first.
  const services = servicesOfProject(view, project).sort((a, b) => hasData(b) - hasData(a));
  return services.flatMap((service): Stray | [] => {
    const isAway = placedTasks(view, service).some(({ NodeID }) => NodeID !== node.ID);
    if (!isAway && (!hasData(service) || info.countOf(service.ID) > 0)) return [];
    const needs = bundleNeeds(firstTaskOf(view, service), trial);
    const isOwn = ({ ServiceID }: Task) => needs.some(({ task }) => task.ServiceID === ServiceID);
    const refusal = refusalOn(info, needs, isOwn, trial);
    const reason = needs.map((need) => hindrance(view, need, node)).find(Boolean) ??
      (refusal && `${nodeName(node)} cannot take it (${sayOfNode(refusal, node)})`);
    if (!reason) info.book({ ...needs[0]!.task, ID: service.ID });
    return isAway ? { service, reason, command: refusal?.command } : [];
  });
}

const dataFor = (view: View, task: Task) =>
  foundData(view, task, (name) => view.get("volume", name));

function hindrance(view: View, { task }: Need, node: Node): string | undefined {
  const service = view.get("service", task.ServiceID!)!;
  const { Spec } = service;
  const isOnce = isJobMode(modeOf(Spec)) || runsAtMostOnce(Spec);
  if (isOnce && placedTasks(view, service).length > 0) return `${Spec.Name} must run to its end`;
  if (isPaused(service)) return `the update of ${Spec.Name} is paused`;
  if (getsAgentSocket(task.Spec.ContainerSpec) && node.Role !== "manager") {
    return `${Spec.Name} uses a manager's docker.sock`;
  }
  const away = dataFor(view, task).find((found) => !isOn(found, node.ID));
  return whyRuledOut(view, task, node) ??
    (away && `${dataTitle(away.data.name)} is not on ${nodeName(node)}`);
}

/**
 * Marks the strays for their move. Returns undefined while other work replaces the project's tasks,
 * because a mark does not pass to a successor.
 */
export function gather(
  view: View,
  project: string,
  node: Node,
  nowMs: number,
): Change[] | undefined {
  const coming = straysOf(view, project, node, nowMs).filter(({ reason }) => !reason)
    .map(({ service }) => service);
  const away = coming.flatMap((service) => placedTasks(view, service)).filter(({ NodeID }) =>
    NodeID !== node.ID
  );
  const isBusy = coming.some((service) => service.Hold || isRollingOut(service)) ||
    away.some(({ DesiredState }) => DesiredState === "ready");
  if (isBusy) return undefined;
  const Relocate = { At: timeText(nowMs), To: node.ID };
  // A task that has not left yet after an earlier move stays.
  const staying = servicesOfProject(view, project).flatMap((service) => placedTasks(view, service))
    .filter((task) => task.Relocate && task.NodeID === node.ID);
  // Without the mark, a stopped service would start again beside its old container.
  const stopped = servicesOfProject(view, project)
    .flatMap(({ ID }) => [...view.tasksOfService(ID)])
    .filter((task) => isKeptForLaterStart(task) && task.NodeID !== node.ID);
  return [
    ...[...away, ...stopped].map((task): Task => ({ ...task, Relocate })),
    ...staying.map(({ Relocate: _, ...task }): Task => task),
  ].map((object) => ({ op: "update", table: "task", object }));
}
