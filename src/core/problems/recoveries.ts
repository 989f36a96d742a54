import { waitsForLostData } from "../../model/data/data_waits.ts";
import type { Recovery } from "../../model/problem.ts";
import { slotName, type Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { serviceOfSlot, STACK_LABEL } from "../data/location/task_data.ts";
import { awaitedNodes } from "./absent_nodes.ts";
import { isWanted, sinceMs } from "./failures.ts";
import { PENDING_MS } from "./service_waits.ts";

/** The best way out for each app whose tasks wait for lost data. */
export function recoveries(view: View, nowMs: number): Recovery[] {
  const tasks = [...view.waitingTasks()].filter((task) =>
    waitsForLostData(task) && isWanted(task) && nowMs - sinceMs(task) > PENDING_MS
  ).sort((a, b) => slotName(a) < slotName(b) ? -1 : 1);
  const serviceOf = (task: Task) => serviceOfSlot(slotName(task));
  const stackOf = (task: Task) =>
    view.get("service", task.ServiceID ?? "")?.Spec.Labels?.[STACK_LABEL];
  const apps = Map.groupBy(
    tasks,
    (task) => stackOf(task) ? `stack/${stackOf(task)}` : `service/${serviceOf(task)}`,
  );
  return [...apps].map(([ID, own]) => ({
    ID,
    App: stackOf(own[0]!) ?? serviceOf(own[0]!),
    Services: [...new Set(own.map(serviceOf))],
    Nodes: awaitedNodes(own),
    Steps: stepsOf(own),
  })).filter(({ Steps }) => Steps.length > 0);
}

/** The first way of each task. Tasks that share data get one step. */
function stepsOf(tasks: readonly Task[]): Recovery["Steps"] {
  const covered = new Set<string>();
  return tasks.flatMap(({ Wait }) => {
    const [way] = Wait?.Ways ?? [];
    if (!way?.Kind) return [];
    const Names = (way.Names ?? []).filter((name) => !covered.has(`${Wait!.Node} ${name}`));
    for (const name of Names) covered.add(`${Wait!.Node} ${name}`);
    return Names.length > 0 ? [{ ...way, Names }] : [];
  });
}
