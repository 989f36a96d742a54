/**
 * The last act of an undo or a rollback: once the checkpoint's data is back, the services get their
 * old specs again. The history records that as a new deployment.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import { timeMs } from "@/src/model/meta.ts";
import { failedIn } from "@/src/model/tasks/past_task.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { takenMeanwhile } from "@/src/model/access/rollback_conflicts.ts";
import { isSameSpec } from "@/src/model/services/significant_spec.ts";
import { storedVersion } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { isRollback, type Job } from "../../job/model/update.ts";
import {
  checkpointHooks,
  hasData,
  hasFailedOver,
  releaseServices,
  reservationOf,
  servicesOf,
  versionWithFilesOf,
  withNetworkIds,
} from "../../job/core/records.ts";
import { savedServices } from "./rollback_plan.ts";
import { restoreOriginals, wasOnlyEdits } from "./restore_originals.ts";
import { replayedSpecs } from "@/src/features/stacks/protection/model/stack_guards.ts";
import { resumeServices } from "../../job/core/return_to_checkpoint.ts";
import type { View } from "@/src/model/view.ts";
import { movedVersion } from "./moved_checkpoint.ts";

/** Gives the stack the services of the checkpoint, with their secrets and configs. */
export function restoreServices(context: ControlContext, stack: string, job: Job): void {
  const { tx } = context;
  const checkpoint = job.Before;
  // The old specs keep today's "protection": the services' logins and allowed addresses.
  const saved = savedServices(tx, checkpoint).map(({ spec }) => spec);
  const specs = replayedSpecs(tx, stack, saved).map(({ spec }) => spec);
  const names = specs.map(({ Name = "" }) => Name);
  // What the services had done at the checkpoint, such as the jobs that had completed.
  const past = checkpoint.Past ?? checkpoint.GuessedPast ?? [];
  // "Originals" are the files that services mount from the project's folder. If the update has only
  // brought edits of them, the old services must not mount the edited files.
  const isOnlyEdits = wasOnlyEdits(tx, stack, checkpoint);

  const oldVersion = isRollback(job)
    ? movedVersion(tx, stack, checkpoint)
    : storedVersion(tx, stack, checkpoint.StackVersion ?? 0);

  // The job gives up its claims on the services and on the volumes, which would refuse the changes.
  releaseServices(tx, stack, { areStopped: hasData(job) });
  const isRestored = !hasFailedOver(tx, job);
  checkpointHooks(tx).release(context, reservationOf(stack, job), isRestored);
  removeOtherServices(context, stack, names);
  restoreSpecs(context, stack, specs, timeMs(checkpoint.At));

  // The old version's deployment succeeds only if these services run again. `Working` names those
  // that ran before the update. A rollback has no such list, so it expects all services.
  const expected = isRollback(job) ? names : job.Working;
  const restarted = expected.filter((name) => !failedIn(past).includes(name));
  restoreOriginals(tx, stack, { checkpoint, isOnlyEdits, mustRun: restarted });
  // If the data is back at the time of `past`, work that has ended since then must be done again.
  const isRewound = hasData(job) && checkpoint.Past !== undefined;
  resumeServices(context, stack, past, isRewound);

  if (!oldVersion) return;
  const description = `Version ${oldVersion.Number} again, from before the update.\n`;
  // The specs are written already. This deployment records the version, marks the later versions as
  // undone (`undoesAfter`), and waits only for the `restarted` services.
  perform(context, "stack.deploy", {
    name: stack,
    author: isRollback(job) ? job.Author : "fleet",
    cause: isRollback(job) ? "rollback" : "undo",
    version: versionWithFilesOf(oldVersion, description),
    data: checkpoint.Data,
    services: [],
    others: names,
    undoesAfter: oldVersion.Number,
    restarted,
  });
}

function removeOtherServices(
  context: ControlContext,
  stack: string,
  keptNames: readonly string[],
): void {
  for (const { ID: id, Spec } of servicesOf(context.tx, stack)) {
    if (!keptNames.includes(Spec.Name!)) perform(context, "service.remove", { id });
  }
}

/**
 * Creates or updates a service for each saved spec.
 * @throws FleetError conflict if, since the checkpoint, others have taken a name that a spec uses
 */
function restoreSpecs(
  context: ControlContext,
  stack: string,
  savedSpecs: readonly ServiceSpec[],
  checkpointMs: number,
): void {
  const { tx } = context;
  const ownIds = new Set(servicesOf(tx, stack).map(({ ID }) => ID));
  const specs = savedSpecs.map((spec) => withoutNewRun(tx, withNetworkIds(tx, spec)));
  for (const spec of specs) {
    const service = tx.byName("service", spec.Name!);
    const conflict = service && !ownIds.has(service.ID)
      ? `a service outside ${stack} now has the name`
      : takenMeanwhile(tx, spec, service?.Spec, checkpointMs);
    if (conflict) {
      throw new FleetError("conflict", `${spec.Name} cannot go back, because ${conflict}`);
    }
    if (!service) {
      perform(context, "service.create", { spec });
    } else if (!isSameSpec(service.Spec, spec)) {
      perform(context, "service.update", { id: service.ID, version: service.Version.Index, spec });
    }
  }
}

/**
 * Returns the old `spec` with the present `ForceUpdate`, if the service runs on a schedule. Another
 * value would start a run of that service.
 */
function withoutNewRun(view: View, spec: ServiceSpec): ServiceSpec {
  const service = view.byName("service", spec.Name!);
  const ForceUpdate = service?.Schedule && service.Spec.TaskTemplate?.ForceUpdate;
  return ForceUpdate ? { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } } : spec;
}
