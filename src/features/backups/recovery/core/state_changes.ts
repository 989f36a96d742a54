/** Decides how soon a change of the store must reach the saved state in the backup repository. */
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { restartPolicyOf } from "@/src/model/services/defaults.ts";
import { workingSchedule } from "@/src/model/services/schedule.ts";
import { mayFinish } from "@/src/model/tasks/task_endings.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import {
  changesVerdict,
  switchesStandby,
} from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { changesRescues } from "@/src/features/images/model/rescued_image.ts";
import { dataJobs, isOfStack, stopsAllTasks } from "../../records/model/data_job.ts";

/**
 * - `soon`: without the change, a recovery would bring back other apps, data or results of
 *   deployments.
 * - `later`: a recovery can do without the change, such as a new status.
 * - `never`: the change alone is no reason to save.
 */
export function urgencyOf(change: Applied): "soon" | "later" | "never" {
  if (change.table === "check") {
    // A repair deletes damaged copies of the store and of images, so they must be saved again.
    // A person's `Request` is a repair unless its kind is `read`, and is removed at its end.
    const { Kind = "read" } = change.previous?.Request ?? {};
    const endsRepair = Kind !== "read" && !change.object.Request;
    return endsRepair ? "soon" : "later";
  }
  // A recovered cluster drops its jobs.
  if (change.table === "job") return "later";
  if (change.table === "task") {
    return endsWorkForGood(change) ? "soon" : "never";
  }
  const createsOrRemoves = change.op !== "update";
  // A "verdict" is the result of a deployment.
  if (createsOrRemoves || isEssential(change) || changesVerdict(change)) {
    return "soon";
  }
  if (switchesStandby(change) || changesRescues(change)) return "soon";
  return "later";
}

/** Whether a task has ended for good. A recovery must not run a finished import again. */
function endsWorkForGood(change: Applied<"task">): boolean {
  const { Status, Spec: TaskTemplate, ServiceAnnotations, JobIteration } = change.object;
  if (
    change.op !== "update" || Status.State === change.previous?.Status.State
  ) return false;
  // This is the service's spec as the task has got it.
  const spec = { ...ServiceAnnotations, TaskTemplate };
  // A service with a valid schedule (`workingSchedule`) runs again anyway.
  if (Status.State === "complete") {
    // Neither a job's task nor one with a restart policy other than `any` restarts after success.
    const staysEnded = Boolean(JobIteration) || mayFinish(spec);
    return staysEnded && !workingSchedule(spec);
  }
  if (Status.State !== "failed") return false;
  return restartPolicyOf(spec).Condition === "none" && !workingSchedule(spec);
}

/**
 * Whether a restore has stopped or removed a stack's services, and will soon create them. A
 * recovery from this state would lack the app, so the leader puts off its save. A stuck restore,
 * which has a `Problem`, does not count, because it would keep all other changes unsaved.
 */
export const isBetweenServices = (view: View): boolean =>
  dataJobs(view).some((job) => isOfStack(job) && stopsAllTasks(job) && job.Problem === undefined);

/** Whether an update changes something that a recovery needs, and not only a status. */
function isEssential({ table, object, previous }: Applied): boolean {
  if (table === "service" || table === "node") {
    return !sameValue(object.Spec, previous?.Spec);
  }
  if (table === "volume") {
    return !previous || !sameValue(essenceOf(object), essenceOf(previous));
  }
  if (table === "backup") {
    return !sameValue([object.Exclude, object.Blanks], [previous?.Exclude, previous?.Blanks]);
  }
  return table === "cluster";
}

/**
 * What a recovery needs of a volume: where its data is (`Places`), who uses it, which data an
 * earlier recovery still lacks (`Awaited`), and the plans for its backups and standby copies.
 */
function essenceOf(volume: Volume): unknown {
  const { Places, Awaited, BackupPlan, CopyPlan } = volume;
  // For each node: the creation time that identifies its data, and the replicas that use this data.
  const perNode = Places.map((
    { NodeID, Birth },
  ) => [NodeID, Birth, slotsWithDataOn(volume, NodeID)]);
  return [perNode, Awaited, BackupPlan?.Schedule, BackupPlan?.Keep, CopyPlan];
}
