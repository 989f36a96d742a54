/**
 * Puts the loose volumes of running containers into the specs of their service and their tasks.
 * The containers have these volumes already, so the spec keeps its version and no task is replaced.
 */
import { isSameJson } from "@/src/base/same_json.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { find } from "@/src/core/control/lookup.ts";
import { specOfSlot } from "@/src/core/data/location/slots.ts";
import { Claims } from "@/src/core/scheduler/claims.ts";
import { withOwnersVolumes } from "@/src/core/stack/convert/owners_volumes.ts";
import {
  keptVolumes,
  type VolumesByPath,
  withVolumes,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { isRollingOut, type Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { memberNames } from "@/src/model/services/sharing.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { awaitsNode, holdsContainer, replicaOf, tasksToKeepVolumesOf } from "./loose_volumes.ts";

export interface KeepVolumesCall {
  /** The service's id. */
  readonly id: string;
  /** The tasks whose containers have the `volumes`. */
  readonly taskIds: readonly string[];
  readonly volumes: VolumesByPath;
}

/** Returns false, and changes nothing, if a task has been replaced or the app is busy. */
export function keepVolumes({ tx }: ControlContext, call: KeepVolumesCall): boolean {
  const service = find(tx, "service", call.id);
  const stack = stackOf(service);
  const tasks = tasksToKeepVolumesOf(tx, service);
  const areSame = tasks.length === call.taskIds.length &&
    tasks.every(({ ID }) => call.taskIds.includes(ID));
  if (!areSame || !tasks.every((task) => hasMountsOf(tx, service.Spec, task))) return false;
  if (isRollingOut(service) || service.Hold || jobInTheWay(tx, stack, "scheduled")) return false;

  const { Spec } = tx.update("service", withKeptVolumes(service, call.volumes));
  giveMounts(tx, Spec, tasks);
  passToMembers(tx, Spec);
  // The orchestrator makes these tasks anew, with the volumes.
  for (const { ID } of [...tx.tasksOfService(service.ID)].filter(awaitsNode)) tx.remove("task", ID);
  if (tx.get("stack", stack)) storeStack(tx, stack);
  return true;
}

/** The containers of services with `volumes_from` have the owner's volumes too, from the engine. */
function passToMembers(tx: Transaction, owner: ServiceSpec): void {
  for (const name of memberNames(owner)) {
    const member = tx.byName("service", name);
    if (!member) continue;
    const inheriting = withOwnersVolumes([owner, member.Spec])[1]!;
    if (isSameJson(inheriting, member.Spec)) continue;
    const tasks = [...tx.tasksOfService(member.ID)]
      .filter((task) => holdsContainer(task) && hasMountsOf(tx, member.Spec, task));
    const { Spec } = tx.update("service", withKeptVolumes(member, keptVolumes(inheriting)));
    giveMounts(tx, Spec, tasks);
    passToMembers(tx, Spec);
  }
}

/** The previous spec gets the volumes too, so that a rollback does not start on empty ones. */
function withKeptVolumes(service: Service, volumes: VolumesByPath): Service {
  const named = (spec: ServiceSpec): ServiceSpec =>
    withVolumes(spec, { ...keptVolumes(spec), ...volumes });
  const { Spec, PreviousSpec } = service;
  return {
    ...service,
    Spec: named(Spec),
    ...(PreviousSpec && { PreviousSpec: named(PreviousSpec) }),
  };
}

const mountsFor = (view: View, spec: ServiceSpec, task: Task): readonly Mount[] =>
  specOfSlot(view, spec, replicaOf(task)).ContainerSpec?.Mounts ?? [];

/** False for a task that a paused update has left with other mounts. */
const hasMountsOf = (view: View, spec: ServiceSpec, task: Task): boolean =>
  isSameJson(task.Spec.ContainerSpec?.Mounts ?? [], mountsFor(view, spec, task));

/** Also records each task's node as the place of its data, as the scheduler does for a new task. */
function giveMounts(tx: Transaction, spec: ServiceSpec, tasks: readonly Task[]): void {
  const claims = new Claims(tx, tx.nowMs);
  for (const task of tasks) {
    const ContainerSpec = { ...task.Spec.ContainerSpec, Mounts: mountsFor(tx, spec, task) };
    claims.add(tx.update("task", { ...task, Spec: { ...task.Spec, ContainerSpec } }));
  }
  for (const change of claims.changes()) tx.perform(change);
}
