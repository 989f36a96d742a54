/**
 * Finds the containers that can have *loose* volumes: anonymous volumes that no spec names, and
 * that the next container must get too.
 */
import { isReady } from "@/src/core/data/location/reach.ts";
import {
  hasOneReplica,
  keepsAnonymousVolumes,
  type VolumesByPath,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { sharesOf } from "@/src/model/services/sharing.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import { runsAtMostOnce } from "@/src/model/tasks/task_endings.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";

/** The part of the engine's description of a container that lists its mounts. */
export interface Inspection {
  readonly Mounts?: readonly { Name?: string; Destination: string }[] | null;
}

export const MAX_INSPECTION_BYTES = 4 * 1024 * 1024;

export function looseVolumes({ Spec }: Task, { Mounts }: Inspection): VolumesByPath {
  const inSpec = new Set(Spec.ContainerSpec?.Mounts?.map(({ Source }) => Source));
  const loose = (Mounts ?? []).filter(({ Name = "" }) => isAnonymous(Name) && !inSpec.has(Name));
  return Object.fromEntries(loose.map(({ Destination, Name }) => [cleanPath(Destination), Name!]));
}

const isRunning = ({ Status }: Task): boolean => Status.State === "running";

const hasStartedContainer = (task: Task): boolean =>
  Boolean(task.Status.ContainerStatus?.ContainerID && (task.RunningAt || isRunning(task)));

/** The task with the service's present data, if its container can have loose volumes. */
export function taskWithLooseVolumes(view: View, service: ServicePlan): Task | undefined {
  if (!mayHaveLooseVolumes(service)) return undefined;
  const started = [...view.tasksOfService(service.current!.ID)].filter(hasStartedContainer);
  const newestFirst = started.sort((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  const last = newestFirst.find(isRunning) ?? newestFirst[0];
  // Loose volumes tie no task to their node, so the task of a lost node has gone on without them.
  return last && isReady(view, last.NodeID!) ? last : undefined;
}

/**
 * Swarm's rules have left the volumes without names. So has a deployment from Git whose commit came
 * before its image.
 */
function mayHaveLooseVolumes({ spec, current }: ServicePlan): boolean {
  if (!current || !keepsAnonymousVolumes(spec) || !hasOneReplica(current.Spec)) return false;
  if (borrowsVolumes(current.Spec)) return false;
  return spec.Labels?.[REPO_LABEL] !== undefined || !followsCompose(current.Spec.Labels);
}

/** The volumes of `volumes_from` are another service's. */
const borrowsVolumes = ({ TaskTemplate }: ServiceSpec): boolean =>
  sharesOf(TaskTemplate?.ContainerSpec).some(({ key }) => key === "volumes_from");

/** The service's only task, if it runs, and may restart so that its loose volumes get into the spec. */
export function taskToKeepVolumesOf(view: View, { ID, Spec, OneOff }: Service): Task | undefined {
  if (OneOff || !keepsAnonymousVolumes(Spec) || !hasOneReplica(Spec)) return undefined;
  if (borrowsVolumes(Spec) || runsAtMostOnce(Spec)) return undefined;
  const [task, ...others] = [...view.tasksOfService(ID)]
    .filter((task) => task.DesiredState === "running" && isRunning(task));
  return task && others.length === 0 && isReady(view, task.NodeID!) ? task : undefined;
}
