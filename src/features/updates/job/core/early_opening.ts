/**
 * Lets visitors in before the trial is over, if the way back needs no checkpoint. The job goes on
 * like that of an app without data, so its undo restores the specs, and keeps every write.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import { isOwnLabel } from "@/src/model/labels/own_labels.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { type Checkpoint, type Job, updateJobOf } from "../model/update.ts";
import {
  changeRecord,
  checkpointHooks,
  hasData,
  reservationOf,
  servicesOf,
  setHold,
} from "./records.ts";
import { putJob } from "@/src/core/control/jobs.ts";

/** Whether the stack is closed for a version that runs the old programs on the old mounts. */
export function mayOpenEarly(view: View, stack: string): boolean {
  const job = updateJobOf(view, stack);
  if (job?.Step !== "judge" || !hasData(job)) return false;
  const services = servicesOf(view, stack);
  return services.length === job.Before.Services.length &&
    services.every((service) => runsSameProgram(service, job.Before));
}

/** Another image, command or mounted file can migrate the data beyond what the old version reads. */
function runsSameProgram({ Spec, Originals }: Service, before: Checkpoint): boolean {
  const oldSpec = before.Services.find(({ Name }) => Name === Spec.Name);
  return oldSpec !== undefined && sameValue(programOf(oldSpec), programOf(Spec)) &&
    sameValue(before.Originals?.[Spec.Name!], Originals);
}

/** Fleet's own labels count as the program, because only a label has a pushed image's digest. */
function programOf({ TaskTemplate }: ServiceSpec): object {
  const { Env: _env, Labels = {}, ...program } = TaskTemplate?.ContainerSpec ?? {};
  const ownLabels = Object.entries(Labels).filter(([name]) => isOwnLabel(name));
  return { ...program, Labels: Object.fromEntries(ownLabels) };
}

/** Opens the entrances. From now on, only a person can go back to the checkpoint. */
export function openEarly(context: ControlContext, stack: string, job: Job): void {
  const { tx, nowMs } = context;
  if (!mayOpenEarly(tx, stack)) return;
  const isRestored = false;
  checkpointHooks(tx).release(context, reservationOf(stack, job), isRestored);
  setHold(tx, servicesOf(tx, stack), "fixed");
  const Before = { ...job.Before, Parts: [] };
  putJob(tx, { ...job, Before, OpenedAt: timeText(nowMs) });
  changeRecord(tx, stack, { Checkpoint: job.Before });
}
