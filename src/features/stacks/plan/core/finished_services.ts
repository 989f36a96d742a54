/**
 * Decides when `fleet up` runs a service again that has finished its work, such as a database
 * migration.
 */
import type { ObservedService, ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { timeMs } from "@/src/model/meta.ts";
import { isSameSpec } from "@/src/model/services/significant_spec.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { finishedTasks } from "@/src/model/tasks/task_endings.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { forced, type Service } from "@/src/model/services/service.ts";

/**
 * The field `finished` of an observed service: where and when its tasks have ended successfully.
 * The field is left out while any task still runs, and for a stopped service.
 */
export function finishedOf(
  view: View,
  { ID, Spec, JobStatus }: Service,
): Pick<ObservedService, "finished"> {
  const tasks = [...view.tasksOfService(ID)];
  if (isStopped(Spec) || tasks.some(({ Status }) => !isTerminal(Status.State))) return {};
  // Of a job, only the tasks of its latest run count.
  const done = JobStatus
    ? tasks.filter(({ Status, JobIteration }) =>
      Status.State === "complete" && (JobIteration?.Index ?? 0) === JobStatus.JobIteration.Index
    )
    : finishedTasks(Spec, tasks);
  const finished = done.map(({ NodeID: nodeId = "", Status }) => (
    { nodeId, atMs: timeMs(Status.Timestamp) }
  ));
  return finished.length > 0 ? { finished } : {};
}

/**
 * Why a finished service runs again although its spec is unchanged. Undefined if it does not.
 *
 * A changed file that is sent to the cluster changes the spec. A folder that is mounted on the
 * project's node does not, so its time of change is compared with the task's end, by the same
 * clock.
 */
export function repeatReason(
  stack: string,
  { Selection, Folder }: DeployRequest,
  { name, spec, current }: ServicePlan,
): string | undefined {
  // `fleet up` and Compose's commands send a `Selection`. Its `Start` is true for
  // `fleet compose up`, false if the command only creates services, and otherwise absent.
  if (!Selection || Selection.Start === false) return undefined;
  if (Selection.Start) return "it has finished";
  if (Selection.Services.some((key) => stackService(stack, key) === name)) return "it is named";
  const lastRun = current?.finished?.find(({ nodeId }) => nodeId === Folder?.Node);
  if (!lastRun) return undefined;
  // Only the project's own paths have `relative`. `obstacle` says why the client could not read all
  // files of a path, so that its time of change is unknown.
  const changed = Folder?.Paths?.find(({ source, relative, obstacle, changedAtMs = 0 }) =>
    relative && (obstacle || changedAtMs > lastRun.atMs) &&
    mountsOf(spec).some(({ Source }) => Source === source)
  );
  if (!changed) return undefined;
  // A folder that is too large to examine may have changed, and Compose repeats the service anyway.
  return `${changed.relative} ${changed.obstacle ? "may have" : "has"} changed`;
}

/**
 * Whether the service has only been told to run again: all its tasks have ended, and its spec
 * differs from `before` only by the raised counter `ForceUpdate` (`forced`).
 */
export function isRepeated(view: View, before: Service): boolean {
  const { ID, Spec } = before;
  return isSameSpec(forced(Spec), view.get("service", ID)?.Spec ?? {}) &&
    [...view.tasksOfService(ID)].every(({ Status }) => isTerminal(Status.State));
}
