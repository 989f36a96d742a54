import { isRollingOut } from "@/src/model/services/service.ts";
import { failedForGood } from "@/src/model/tasks/task_endings.ts";
import { healthFailure } from "@/src/model/tasks/task_health.ts";
import type { Observation } from "./progress_state.ts";

/** Why waiting longer for the service would not help; undefined while it may still converge. */
export function knownFailure({ service, tasks, activeNodes }: Observation): string | undefined {
  const { Spec, JobStatus, Schedule } = service;
  const sick = healthFailure(tasks.filter(({ NodeID = "" }) => activeNodes.has(NodeID)));
  if (sick) return sick;
  // A rollout has its own verdict, and a schedule has its next run.
  if (isRollingOut(service) || Schedule) return undefined;
  const run = JobStatus?.JobIteration.Index ?? 0;
  const failed = failedForGood(
    Spec,
    tasks.filter((task) => (task.JobIteration?.Index ?? 0) === run),
  );
  return failed &&
    `${
      failed.Status.Err ?? "a task failed"
    }, and its restart policy allows no other try: mend the cause, then use "fleet service update --force ${Spec.Name}"`;
}
