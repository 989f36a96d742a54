/** Puts the loose volumes of running containers into their service's spec. */
import type { ControlContext } from "@/src/core/control/context.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { find } from "@/src/core/control/lookup.ts";
import { updateService } from "@/src/core/control/services.ts";
import {
  keptVolumes,
  type VolumesByPath,
  withVolumes,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import { isRollingOut } from "@/src/model/services/service.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { tasksToKeepVolumesOf } from "./loose_volumes.ts";

export interface KeepVolumesCall {
  /** The service's id. */
  readonly id: string;
  /** The tasks whose containers have the `volumes`. */
  readonly taskIds: readonly string[];
  readonly volumes: VolumesByPath;
}

/** Returns false, and changes nothing, if a task has been replaced or the app is busy. */
export function keepVolumes(context: ControlContext, call: KeepVolumesCall): boolean {
  const { tx } = context;
  const service = find(tx, "service", call.id);
  const stack = stackOf(service);
  const tasks = tasksToKeepVolumesOf(tx, service);
  const areSame = tasks.length === call.taskIds.length &&
    tasks.every(({ ID }) => call.taskIds.includes(ID));
  if (!areSame) return false;
  if (isRollingOut(service) || jobInTheWay(tx, stack, "scheduled")) return false;
  const spec = withVolumes(service.Spec, { ...keptVolumes(service.Spec), ...call.volumes });
  const version = service.Version.Index;
  updateService(context, { id: service.ID, version, spec, order: "stop-first" });
  if (tx.get("stack", stack)) storeStack(tx, stack);
  return true;
}
