/** Starts the restore of a whole stack: checks the request, stores the job and reserves its volumes. */
import type { Asker, ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { checkNoFailover, checkParts } from "../../jobs/core/job_checks.ts";
import { checkIdle } from "@/src/core/data/jobs/reservation.ts";
import { checkStackFree } from "@/src/core/control/jobs.ts";
import { release } from "@/src/features/volumes/jobs/core/reservations.ts";
import { restorerOf } from "../../records/core/stack_records.ts";
import { unrestoredField } from "../../records/model/unrestored.ts";
import { inheritFormerState } from "./former_states.ts";
import { jobOfStack, type StackJob } from "../../records/model/data_job.ts";
import { newJob, storeJob, volumeToFill } from "../../jobs/core/job_records.ts";

/**
 * Starts a restore. It can take the place of a stuck restore, which is one with a `Problem`. That
 * restore may have changed the data already. So the services are removed at once, and the new job
 * begins with the mark `Replacing`, which says that the old data may no longer be whole.
 * @throws FleetError conflict, not-found, unavailable
 */
export function startStackRestore(
  context: ControlContext,
  request: ControlArgs<"stack.restore">,
  asker?: Asker,
): { id: string } {
  const { tx } = context;
  const { name, backup: Backup, aside: Aside, parts: Parts, plain, overwrite, guessedPast } =
    request;
  const previous = jobOfStack(tx, name);
  if (previous?.Problem !== undefined) dropStuckRestore(context, previous);
  // This throws if the previous job still runs. So from here on, `previous` is a stuck restore.
  checkStackFree(tx, name, "restore");
  checkParts(tx, name, Parts);
  for (const dataName of namesOf(Parts)) {
    const volume = volumeToFill(context, dataName);
    checkIdle(volume);
    checkNoFailover(tx, volume);
  }
  const job: StackJob = {
    ...newJob(context, "restore", asker),
    Stack: name,
    Parts,
    ...(Backup !== undefined && { Backup }),
    ...(Aside !== undefined && { Aside }),
    ...(request.backupAt && { BackupAt: request.backupAt }),
    ...(request.moved?.length && { Moved: request.moved }),
    ...unrestoredField(request.unrestored ?? []),
    // `jobFields` explains these fields. `Past` and `GuessedPast` say what the tasks were doing.
    ...(plain && { Plain: plain }),
    ...(overwrite && { Overwrite: true }),
    ...(guessedPast && { GuessedPast: guessedPast }),
    ...(previous?.Past && { Past: previous.Past }),
    ...(previous && { Replacing: true, StoppedAt: previous.StoppedAt ?? previous.StartedAt }),
  };
  if (previous) inheritFormerState(tx, previous, job);
  const partsWithoutTasks = previous ? Parts : [];
  storeJob(tx, job, partsWithoutTasks);
  return { id: job.ID };
}

function dropStuckRestore(context: ControlContext, job: StackJob): void {
  const { tx } = context;
  release(tx, job.ID);
  tx.remove("job", job.ID);
  restorerOf(tx).takeDown(context, job.Stack);
}
