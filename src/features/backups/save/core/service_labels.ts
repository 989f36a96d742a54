/**
 * Collects the labels with which services control the backups of their data, such as a command that
 * writes a dump first, or the request to stop the tasks.
 */
import type { View } from "@/src/model/view.ts";
import { backupLabels, stopsForBackup } from "../backup_labels.model.ts";
import { isOutsideReader } from "@/src/core/data/location/readers.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { tasksWith } from "@/src/features/volumes/inventory/core/volume_users.ts";

/**
 * The tasks that use the data on the node. Tasks of other stacks that only read it are left out.
 */
const appTasks = (view: View, names: readonly string[], nodeId: string): Task[] =>
  names.flatMap((name) =>
    tasksWith(view, nodeId, name).filter((task) => !isOutsideReader(view, task, name))
  );

/**
 * The backup-related labels of each service whose tasks use the data on this node, by service name.
 */
export function serviceLabels(
  view: View,
  names: readonly string[],
  nodeId: string,
): Record<string, Record<string, string>> {
  const found: Record<string, Record<string, string>> = {};
  for (const task of appTasks(view, names, nodeId)) {
    const service = view.get("service", task.ServiceID ?? "");
    if (!service) continue;
    found[service.Spec.Name ?? service.ID] = {
      ...backupLabels(service.Spec.Labels ?? {}),
      ...backupLabels(task.Spec.ContainerSpec?.Labels ?? {}),
    };
  }
  return found;
}

/**
 * True if a backup of the data must stop tasks on the node, because a service's labels ask for
 * that. A task that belongs to no service is never stopped; its container is only paused.
 */
export const hasToStop = (view: View, names: readonly string[], nodeId: string): boolean =>
  Object.values(serviceLabels(view, names, nodeId)).some(stopsForBackup);
