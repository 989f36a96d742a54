/**
 * Decides which tasks have their health checked at once, because their app is down until they are
 * healthy. Only a known program on its own data qualifies. At a first start or a migration, a
 * database's temporary server can pass the check, and many files rely on the interval to miss it.
 */
import { dataNames } from "../../model/data/task_data.ts";
import type { Service } from "../../model/services/service.ts";
import { DATA_MOVES, type Task } from "../../model/tasks/task.ts";
import { keepsUnhealthy } from "../../model/tasks/task_health.ts";
import type { View } from "../../model/view.ts";
import { isOfVersion } from "./restart.ts";

/** @param before the task that the new one replaces */
export function checksEarly(view: View, service: Service, before: Task | undefined): boolean {
  if (!keepsUnhealthy(service.Spec.TaskTemplate?.ContainerSpec)) return false;
  if (service.KeepsProgram) return true;
  if (!before?.RunningAt || !isOfVersion(service, before)) return false;
  const hasStoppedForData = before.Status.Err === DATA_MOVES || before.Renew === "data";
  const hasLostNode = view.get("node", before.NodeID ?? "")?.Status.State === "down";
  return dataNames(before).length > 0 && (hasStoppedForData || hasLostNode);
}
