/** How far a clone is, as clients read it. */
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { addressOfClone } from "@/src/core/stack/seal/own_address.ts";
import { jobProgress } from "@/src/features/backups/jobs/job_progress.model.ts";
import { jobOfStack, makesClone } from "@/src/features/backups/records/model/data_job.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { wantsNoTasks } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import type { CloneStatus } from "./records/model/clone_api.ts";
import type { Leftover } from "./records/model/leftover.ts";

/** @throws FleetError not-found */
export function cloneStatus(view: View, Name: string): CloneStatus {
  const stack = storedStack(view, Name);
  const leftover = view.get("leftover", Name);
  // An ordinary app can have taken the name of a clone that has failed.
  if (leftover && (!stack || stack.Clone)) return leftoverStatus(view, leftover);
  if (!stack?.Clone) throw new FleetError("not-found", `${Name} is no clone: see fleet status`);
  const { Of, At, Backup, IsOpen = false } = stack.Clone;
  const facts = { Name, Of, At, IsOpen, ...(Backup !== undefined && { Backup }) };
  const job = jobOfStack(view, Name);
  if (job && makesClone(job)) {
    return { ...facts, State: "copying", Job: { ID: job.ID, Step: jobProgress(job).Step } };
  }
  const Address = addressOfClone(view, Name);
  const IsStopped = servicesOf(view, Name).every(({ Spec }) => wantsNoTasks(Spec));
  return { ...facts, State: "made", IsStopped, ...(Address !== undefined && { Address }) };
}

function leftoverStatus(view: View, { ID, Of, GoneAt, Problem, Failures }: Leftover): CloneStatus {
  return {
    Name: ID,
    Of,
    State: GoneAt === undefined ? "removing" : "gone",
    Obstacles: Object.entries(Failures ?? {})
      .map(([nodeId, reason]) => `${nameOfNode(view, nodeId)}: ${reason}`),
    ...(Problem !== undefined && { Problem }),
  };
}
