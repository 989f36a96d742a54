/** Puts the loose volumes of a running container into its service's spec. */
import type { ControlContext } from "@/src/core/control/context.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { find } from "@/src/core/control/lookup.ts";
import { updateService } from "@/src/core/control/services.ts";
import { type VolumesByPath, withVolumes } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { isRollingOut } from "@/src/model/services/service.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { taskToKeepVolumesOf } from "./loose_volumes.ts";

export interface KeepVolumesCall {
  /** The service's id. */
  readonly id: string;
  /** The task whose container has the `volumes`. */
  readonly taskId: string;
  readonly volumes: VolumesByPath;
}

/** Returns false, and changes nothing, if the task has been replaced or the app is busy. */
export function keepVolumes(context: ControlContext, call: KeepVolumesCall): boolean {
  const { tx } = context;
  const service = find(tx, "service", call.id);
  const stack = stackOf(service);
  if (taskToKeepVolumesOf(tx, service)?.ID !== call.taskId) return false;
  if (isRollingOut(service) || jobInTheWay(tx, stack, "scheduled")) return false;
  const spec = withVolumes(service.Spec, call.volumes);
  const version = service.Version.Index;
  updateService(context, { id: service.ID, version, spec, order: "stop-first" });
  if (tx.get("stack", stack)) storeStack(tx, stack);
  return true;
}
