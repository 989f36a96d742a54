/**
 * Finds the containers that can have *loose* volumes: anonymous volumes that no spec names, and
 * that the next container must get too.
 */
import { isReady } from "@/src/core/data/location/reach.ts";
import {
  hasOneReplica,
  keepsAnonymousVolumes,
  mountedPaths,
  mountsOf,
  runsForever,
  volumeKey,
  type VolumesByPath,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import { getsNewContainers, type ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { sharingOf } from "@/src/model/services/sharing.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { Replica } from "@/src/model/data/replica_volumes.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import { runsAtMostOnce } from "@/src/model/tasks/task_endings.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import { compareStates } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";

/** The part of the engine's description of a container that lists its mounts. */
export interface Inspection {
  readonly Mounts?: readonly { Name?: string; Destination: string }[] | null;
}

export const MAX_INSPECTION_BYTES = 4 * 1024 * 1024;

export const replicaOf = ({ Slot, NodeID }: Task): Replica => Slot ?? NodeID!;

export function looseVolumes(task: Task, { Mounts }: Inspection): VolumesByPath {
  const inSpec = new Set(task.Spec.ContainerSpec?.Mounts?.map(({ Source }) => Source));
  const loose = (Mounts ?? []).filter(({ Name = "" }) => isAnonymous(Name) && !inSpec.has(Name));
  return Object.fromEntries(
    loose.map((
      { Destination, Name },
    ) => [volumeKey(replicaOf(task), cleanPath(Destination)), Name!]),
  );
}

const isRunning = ({ Status }: Task): boolean => Status.State === "running";

const hasStartedContainer = (task: Task): boolean =>
  Boolean(task.Status.ContainerStatus?.ContainerID && (task.RunningAt || isRunning(task)));

/**
 * For each replica, the task with its present data, if its container can have loose volumes.
 * @param imagePaths the paths at which the service's next image declares volumes
 */
export function tasksWithLooseVolumes(
  view: View,
  service: ServicePlan,
  imagePaths: readonly string[] = [],
): Task[] {
  if (!mayHaveLooseVolumes(service, imagePaths)) return [];
  const started = [...view.tasksOfService(service.current!.ID)].filter(hasStartedContainer);
  const newestFirst = started.sort((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  return [...Map.groupBy(newestFirst, replicaOf).values()]
    .map((tasks) => tasks.find(isRunning) ?? tasks[0]!)
    // Loose volumes tie no task to their node, so the task of a lost node has gone on without them.
    .filter(({ NodeID }) => isReady(view, NodeID!));
}

/**
 * Swarm's rules have left the volumes without names. So has a deployment from Git whose commit came
 * before its image. Several containers are asked only if they go, and a volume lacks its name.
 */
function mayHaveLooseVolumes(service: ServicePlan, imagePaths: readonly string[]): boolean {
  const { spec, current } = service;
  if (!current || !keepsAnonymousVolumes(spec) || borrowsVolumes(current.Spec)) return false;
  if (hasOneReplica(current.Spec)) {
    return spec.Labels?.[REPO_LABEL] !== undefined || !followsCompose(current.Spec.Labels);
  }
  if (!runsForever(current.Spec) || !getsNewContainers(service)) return false;
  return mountsOf(current.Spec).some(({ Type, Source }) => Type === "volume" && !Source) ||
    imagePaths.some((path) => !mountedPaths(current.Spec).includes(cleanPath(path)));
}

/** The volumes of `volumes_from` are another service's. */
const borrowsVolumes = ({ TaskTemplate }: ServiceSpec): boolean =>
  sharingOf(TaskTemplate?.ContainerSpec).some(({ key }) => key === "volumes_from");

const isWanted = ({ DesiredState }: Task): boolean => compareStates(DesiredState, "running") <= 0;

export const awaitsNode = (task: Task): boolean =>
  isWanted(task) && compareStates(task.Status.State, "assigned") < 0;

/** Whether the task has or gets a container that runs, or that can run again. */
export function holdsContainer(task: Task): boolean {
  if (task.Kept) return task.DesiredState !== "remove";
  return isWanted(task) && isOnNode(task.Status.State);
}

/**
 * The tasks whose loose volumes may get into the spec now. Empty unless all of the service's
 * containers run, because a container that is left out would lose its volumes later.
 */
export function tasksToKeepVolumesOf(view: View, { ID, Spec, OneOff }: Service): Task[] {
  if (OneOff || !keepsAnonymousVolumes(Spec) || !runsForever(Spec)) return [];
  if (borrowsVolumes(Spec) || runsAtMostOnce(Spec)) return [];
  const tasks = [...view.tasksOfService(ID)].filter(holdsContainer);
  const runs = (task: Task): boolean =>
    task.DesiredState === "running" && isRunning(task) && isReady(view, task.NodeID!);
  const hasOnePerReplica = new Set(tasks.map(replicaOf)).size === tasks.length;
  return hasOnePerReplica && tasks.every(runs) ? tasks : [];
}
