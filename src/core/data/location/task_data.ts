/** Lists the volumes and folders of a task, and decides how firmly they tie it to a node. */
import { ownLabel } from "../../../model/labels/own_labels.ts";
import { servicesMounting } from "../../../model/relations.ts";
import type { Task } from "../../../model/tasks/task.ts";
import {
  commonMounts,
  type DataMount,
  dataMounts,
  isFolder,
  isScratch,
} from "../../../model/data/task_data.ts";
import { clusterOf, type View } from "../../../model/view.ts";
import { VOLUMES_LABEL } from "../../../model/data/volume.ts";
import { isListedAsShared } from "../../../model/data/shared_data.ts";
import { isCopied } from "../standby/covered_data.ts";

export const STACK_LABEL = "com.docker.stack.namespace";

/** A volume or folder of a task, with its meaning under the cluster's policy and the labels. */
export interface TaskData extends DataMount {
  /**
   * Whether fleet guards this data: it is placed, moved and waited for together with the task.
   * False only for a folder without standby copies under `anywhere`. The task then merely prefers
   * the node with the folder.
   */
  readonly counts: boolean;
  /** Whether all replicas use the same data, because they only read it or a label says so. */
  readonly isCommon: boolean;
}

/** The service's current labels, because a changed label replaces no task. */
const labelsOf = (view: View, task: Task) =>
  view.get("service", task.ServiceID ?? "")?.Spec.Labels ?? task.ServiceAnnotations?.Labels;

/** The volumes and folders that tie a task to a node. */
export function dataOf(view: View, task: Task): TaskData[] {
  return dataMounts(task).flatMap((mount): TaskData[] => {
    const isListed = isListedAsShared(labelsOf(view, task), mount);
    const isCommon = isListed || !mount.writes;
    if (!isFolder(mount.name)) return [{ ...mount, counts: true, isCommon }];
    // A folder ties no task if a label says that all nodes have it, or if nothing writes to it.
    if (isListed || !(mount.writes || isWritten(view, mount.name))) return [];
    const counts = policyOf(view, task) === "stay" || hasCopies(view, mount.name);
    return [{ ...mount, counts, isCommon }];
  });
}

/** Whether a replicated service keeps its data in the folder. */
function isWritten(view: View, folder: string): boolean {
  return servicesMounting(view, folder).some(({ Spec }) =>
    !Spec.Mode?.Global && !Spec.Mode?.GlobalJob &&
    commonMounts(Spec.TaskTemplate).some((mount) =>
      mount.name === folder && mount.writes && !isListedAsShared(Spec.Labels, mount)
    )
  );
}

const hasCopies = (view: View, name: string) => isCopied(view, view.get("volume", name));

/** The service's label, or else the cluster's policy. */
function policyOf(view: View, task: Task): "stay" | "anywhere" {
  const label = ownLabel(labelsOf(view, task), VOLUMES_LABEL);
  // A misspelt value counts as `stay`, so that the task waits and its status shows why. Otherwise
  // the task could start without its data, and nobody would notice.
  if (label) return label === "anywhere" ? "anywhere" : "stay";
  return clusterOf(view)?.Policy?.Volumes ?? "anywhere";
}

/** Whether a person has labelled the task's service to start without its data. */
export const isLabelledAnywhere = (view: View, task: Task): boolean =>
  ownLabel(labelsOf(view, task), VOLUMES_LABEL) === "anywhere";

/**
 * Whether a task may only start on the node that has its data. The service's label decides. Without
 * a label, the result is true if the cluster's policy is `stay`, or if copies are set up for some
 * of the task's data. A user who set up copies never wants the task to start without the data.
 */
export function staysWithData(view: View, task: Task): boolean {
  if (policyOf(view, task) === "stay") return true;
  return !isLabelledAnywhere(view, task) &&
    dataMounts(task).some(({ name }) => hasCopies(view, name));
}

/** The names of the data without which the task must not start. Caches are not among them. */
export const neededNames = (view: View, task: Task): string[] =>
  staysWithData(view, task)
    ? dataOf(view, task).filter((data) => data.counts && !isScratch(data)).map(({ name }) => name)
    : [];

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
  const { ID: ServiceID, Version, CreatedAt, UpdatedAt, Spec } = service;
  return {
    ID: "",
    Version,
    CreatedAt,
    UpdatedAt,
    ServiceID,
    ...(/^\d+$/.test(suffix) ? { Slot: Number(suffix) } : { NodeID: suffix }),
    Spec: Spec.TaskTemplate ?? {},
    ServiceAnnotations: { Name: Spec.Name ?? "", Labels: Spec.Labels ?? {} },
    Status: { State: "new" },
    DesiredState: "running",
  };
}
