/**
 * What a safe update saves besides specs and data for its way back. The past is saved because
 * stopping the stack removes the tasks that show it.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { pastOf, restorePast } from "@/src/core/orchestrator/past.ts";
import type { PastTask } from "@/src/model/tasks/past_task.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import type { Checkpoint, Job } from "../model/update.ts";
import { servicesOf } from "./records.ts";

/**
 * The field `Past` of a job: the `saved` past, updated with what the present tasks show. It has one
 * entry for each replica.
 */
export function pastField(
  view: View,
  stack: string,
  saved: readonly PastTask[] = [],
): Pick<Job, "Past"> {
  const tasks = [...saved, ...pastOf(view, servicesOf(view, stack))];
  const latestBySlot = new Map(
    tasks.map((task) => [`${task.Service} ${task.Slot ?? task.NodeID}`, task]),
  );
  return { Past: [...latestBySlot.values()] };
}

/**
 * Gives the services their past back, so that a completed job does not run again. `isRewound` means
 * that the data has gone back to the time of this past, too.
 */
export function resumeServices(
  { tx, nowMs, newId }: ControlContext,
  stack: string,
  past: readonly PastTask[],
  isRewound = false,
): void {
  const services = servicesOf(tx, stack);
  const changes = restorePast({ view: tx, nowMs, newId }, services, { past, isRewound });
  for (const change of changes) tx.perform(change);
}

/**
 * The checkpoint's field `Originals`: the files that each service mounts from the project's own
 * folder.
 */
export function originalsField(services: readonly Service[]): Pick<Checkpoint, "Originals"> {
  const named = services.flatMap(({ Spec, Originals }) =>
    Originals ? [[Spec.Name!, Originals] as const] : []
  );
  return { Originals: Object.fromEntries(named) };
}
