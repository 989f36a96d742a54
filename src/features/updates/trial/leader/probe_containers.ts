/**
 * The leader's calls to the node of a task during a safe update: send a probe to the task's
 * container, or list the ports on which it listens.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { servingTask } from "../probes.core.ts";
import type { Probe } from "../../job/model/update.ts";
import { type OwnPorts, UPDATE_CALLS } from "../../job/model/update_calls.ts";
import type { Run } from "../../job/update_run.leader.ts";

/** The id of the task's container, or an empty text if it has none. */
export const containerOf = ({ Status }: Task): string => Status.ContainerStatus?.ContainerID ?? "";

/**
 * Sends the probe to a running task of its service. Returns the HTTP status, or 0 for a connection
 * without an HTTP answer. Returns null if no task runs, or if nothing listens.
 */
export async function statusAt(run: Run, probe: Probe): Promise<number | null> {
  const task = servingTask(run.store, probe.Service);
  if (!task) return null;
  const args = { container: containerOf(task), probe };
  return await callNode(run, task.NodeID!, UPDATE_CALLS["update-probe"], args, run) ?? null;
}

/** Undefined if the container does not run. */
export async function portsOfTask(run: Run, task: Task): Promise<OwnPorts | undefined> {
  const args = { container: containerOf(task) };
  return await callNode(run, task.NodeID!, UPDATE_CALLS["update-ports"], args, run) ?? undefined;
}
