/**
 * Corrects the last known state of the apps on a manager without a leader. If its lease has run
 * out, it has stopped them, and no leader can record that.
 */
import { dataNames, overlaps } from "@/src/model/data/task_data.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { AppStatus } from "../model/app_status.ts";
import { listApps, serviceName } from "./apps.ts";

/** The node that answers, and its volumes and folders whose lease is over. */
interface OwnNode {
  readonly nodeId: string;
  readonly lapsedData?: readonly string[];
}

export function withCutOffApps(
  view: View,
  statuses: readonly AppStatus[],
  { nodeId, lapsedData = [] }: OwnNode,
): readonly AppStatus[] {
  const node = view.get("node", nodeId);
  if (!node || lapsedData.length === 0) return statuses;
  const isStopped = (task: Task) =>
    task.NodeID === nodeId &&
    dataNames(task).some((name) => lapsedData.some((lapsed) => overlaps(name, lapsed)));
  const apps = listApps(view);
  const Reason = `${nodeName(node)} hears no leader, and has stopped this because it may fail over`;
  return statuses.map((status) => {
    const { tasks } = apps.find(({ name, kind }) => name === status.Name && kind === status.Kind)!;
    const stopped = tasks.filter(isStopped);
    if (stopped.length === 0) return status;
    const Service = serviceName(view.get("service", stopped[0]!.ServiceID!)!);
    const State = stopped.length === tasks.length ? "down" : "partly-down";
    return { ...status, State, Trouble: { Service, Reason } };
  });
}
