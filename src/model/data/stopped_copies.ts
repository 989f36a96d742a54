/**
 * Reads and words a node's reports of stopped "copies": the containers that `docker compose up` has
 * started on the data of an app that fleet runs.
 */
import { printableLine } from "../../base/printable.ts";
import type { Node, StoppedCopy } from "../nodes/node.ts";
import type { Service } from "../services/service.ts";
import type { Task } from "../tasks/task.ts";
import { dataTitle } from "./task_data.ts";
import type { View } from "../view.ts";

export const MAX_STOPPED_COPIES = 20;

/** A copy that the node has just stopped. */
export interface CopyStop {
  readonly task: Task;
  readonly copy: Omit<StoppedCopy, "ServiceID" | "At">;
  /** Whether the data that both mount is the task's database. */
  readonly isDatabase: boolean;
}

/**
 * The copies that a node has reported, with their services. A report counts only if it has a valid
 * time, and if the service has a task on that node.
 */
export function stoppedCopies(view: View, node: Node): { copy: StoppedCopy; service: Service }[] {
  const reported = node.Description?.Volumes?.StoppedCopies ?? [];
  return reported.slice(0, MAX_STOPPED_COPIES).flatMap((copy) => {
    const service = view.get("service", copy.ServiceID);
    const tasks = [...view.tasksOfService(copy.ServiceID)];
    const hasTaskOnNode = tasks.some((task) => task.NodeID === node.ID);
    if (!service || !hasTaskOnNode || isNaN(Date.parse(copy.At))) return [];
    return [{ copy, service }];
  });
}

/** A sentence that says what the copy did, and what fleet did to it. */
export function copyFate(copy: StoppedCopy): string {
  const container = `Docker Compose's container ${copy.Container}`;
  const data = dataTitle(copy.Data);
  if (!copy.HasRun) {
    return printableLine(
      `${container} would have written to ${data} beside the service, so fleet removed it`,
    );
  }
  const action = copy.Stays ? "killed" : "removed";
  return printableLine(`${container} ran on ${data} beside the service, so fleet ${action} it`);
}
