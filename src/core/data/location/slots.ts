/** Finds the service behind a slot's name, and the task that the slot would get next. */
import {
  isFurtherReplica,
  namesByFleet,
  type Replica,
  withReplicaVolumes,
} from "../../../model/data/replica_volumes.ts";
import type { ServiceSpec, TaskSpec } from "../../../model/services/service_spec.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { placeOfSlot } from "./places.ts";

export const STACK_LABEL = "com.docker.stack.namespace";

/** The service's name in a slot's name, such as `db` in `db.1`. */
export const serviceOfSlot = (slot: string): string => slot.slice(0, slot.lastIndexOf("."));

/** Like {@link taskOfSlot}, but undefined if the slot belongs to a global service. */
export function nextTaskOf(view: View, slot: string): Task | undefined {
  const task = taskOfSlot(view, slot);
  return task?.Slot === undefined ? undefined : task;
}

/**
 * The task that a slot would get now, also while its service is stopped. Undefined if the service
 * was removed.
 */
export function taskOfSlot(view: View, slot: string): Task | undefined {
  const service = view.byName("service", serviceOfSlot(slot));
  if (!service) return undefined;
  // A slot's name ends with a replica's number, or with a node's id for a global service.
  const suffix = slot.slice(slot.lastIndexOf(".") + 1);
  const Slot = /^\d+$/.test(suffix) ? Number(suffix) : undefined;
  const { ID: ServiceID, Version, CreatedAt, UpdatedAt, Spec } = service;
  return {
    ID: "",
    Version,
    CreatedAt,
    UpdatedAt,
    ServiceID,
    ...(Slot === undefined ? { NodeID: suffix } : { Slot }),
    Spec: specOfSlot(view, Spec, Slot ?? suffix),
    ServiceAnnotations: { Name: Spec.Name ?? "", Labels: Spec.Labels ?? {} },
    Status: { State: "new" },
    DesiredState: "running",
  };
}

/** The spec of a replica's next task, which differs from the service's by its anonymous volumes. */
export function specOfSlot(view: View, service: ServiceSpec, slot: Replica | undefined): TaskSpec {
  const { Name, TaskTemplate: template = {} } = service;
  const own = withReplicaVolumes(template, slot);
  if (own === template || !isFurtherReplica(slot)) return own;
  // A replica that has data under the first replica's names, on another node, keeps those names.
  const hasCommonNames = namesByFleet(template)
    .some((name) => placeOfSlot(view.get("volume", name), `${Name}.${slot}`));
  return hasCommonNames ? template : own;
}
