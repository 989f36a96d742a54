/**
 * Recognizes tasks that only read other stacks' data, such as backup tools and file managers. Such
 * a reader does not own the data, so a backup or a restore of the data need not include or stop it.
 */
import { servicesMounting } from "../../../model/relations.ts";
import type { Task } from "../../../model/tasks/task.ts";
import { commonMounts, dataMounts, isFolder, overlaps } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import { STACK_LABEL } from "./task_data.ts";

/**
 * Whether the data belongs to other stacks than the task's. Data belongs to the stacks whose
 * services write to it. If no service does, it belongs to the stacks that have used it.
 */
export function isOutsider(view: View, task: Task, name: string): boolean {
  const taskStack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
  const writers = servicesMounting(view, name).filter(({ Spec }) =>
    commonMounts(Spec.TaskTemplate).some((mount) => mount.name === name && mount.writes)
  );
  if (writers.length > 0) {
    return writers.every(({ Spec }) => Spec.Labels?.[STACK_LABEL] !== taskStack);
  }
  // A restore removes the services that write, so the recorded users stand for them.
  const users = (view.get("volume", name)?.Places ?? []).flatMap(({ Users = [] }) => Users);
  return users.some(({ Stack }) => Stack !== taskStack);
}

/**
 * Whether the task belongs to a global service that only reads another stack's folder. Such a
 * service already has a task at both ends of a move. A volume does not count, because each task of
 * a global service has its own.
 */
export const readsEverywhere = (view: View, task: Task, name: string): boolean =>
  task.Slot === undefined && isFolder(name) && isOutsideReader(view, task, name);

/** Whether the task only reads another stack's data, so that jobs can leave it running. */
export const isOutsideReader = (view: View, task: Task, name: string): boolean =>
  !dataMounts(task).some((mount) => mount.writes && overlaps(mount.name, name)) &&
  isOutsider(view, task, name);
