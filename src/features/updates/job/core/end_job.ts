/**
 * Ends the job of a safe update or a rollback, whatever its outcome. The same transaction opens the
 * stack's entrances, so no automatic undo of data can follow a visitor's write.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { resumeServices } from "./return_to_checkpoint.ts";
import type { Job, StoredResult } from "../model/update.ts";
import {
  changeRecord,
  checkpointHooks,
  hasData,
  releaseServices,
  reservationOf,
  servicesOf,
  shortSentence,
} from "./records.ts";
import { openEntrances } from "./open_entrances.ts";

type Ending = Pick<
  StoredResult,
  "Findings" | "Note" | "NewFiles" | "IsPartial" | "Outcome" | "Failure" | "Cancelled"
>;

/** Opens the entrances, and replaces the job with its result. */
export function endJob(context: ControlContext, stack: string, job: Job, ending: Ending): void {
  const { tx } = context;
  const { Outcome } = ending;
  releaseServices(tx, stack, { areStopped: false });
  if (job.Step === "stop") resumeServices(context, stack, job.Past ?? []);
  // Other jobs may use the volumes again. If they were restored, that is recorded already.
  const isRestored = false;
  checkpointHooks(tx).release(context, reservationOf(stack, job), isRestored);

  const Last = resultOf(context, stack, job, ending);
  const services = servicesOf(tx, stack);
  const Images = Object.fromEntries(
    services.map(({ Spec }) => [Spec.Name!, Spec.TaskTemplate?.ContainerSpec?.Image ?? ""]),
  );
  // `Images` records what last ran on the data. Without services, the earlier record stays, unless
  // a rollback has brought back the data from before that record.
  const areImagesKnown = services.length > 0 || Outcome === "rolled-back";
  changeRecord(tx, stack, { Last, ...(areImagesKnown && { Images }) });
  // A job that has opened the stack early has stored its checkpoint then.
  if (Outcome === "updated" && !job.OpenedAt) {
    changeRecord(tx, stack, { Checkpoint: hasData(job) ? job.Before : undefined });
  }
  if (Outcome === "rolled-back") changeRecord(tx, stack, { Checkpoint: undefined });
}

function resultOf(
  { tx, nowMs }: ControlContext,
  stack: string,
  job: Job,
  ending: Ending,
): StoredResult {
  const { Outcome, Failure, Cancelled, Note, Findings } = ending;
  const NewFiles = ending.NewFiles?.map((files) => ({
    ...files,
    Names: shortSentence(files.Names),
  }));
  const StackVersion = versionInUse(tx, stack)?.Number;
  // An app that visitors could still reach must not be called closed.
  const specs = servicesOf(tx, stack).map(({ Spec }) => Spec);
  const closedAt = openEntrances(tx, stack, specs).length === 0 ? job.ClosedAt : undefined;
  const openedMs = job.OpenedAt ? timeMs(job.OpenedAt) : nowMs;
  return {
    ID: job.ID,
    At: timeText(nowMs),
    Outcome,
    HadData: hasData(job) || (job.OpenedAt !== undefined && Outcome === "updated"),
    ...(Failure && { Failure: { ...Failure, Reason: shortSentence(Failure.Reason) } }),
    ...(job.Before.Uncovered && { Uncovered: job.Before.Uncovered }),
    ...(Cancelled && { Cancelled }),
    ...(job.Kind === "update" && !job.OnlyImages && { FromFile: true }),
    ...(Note && { Note: shortSentence(Note) }),
    ...(NewFiles && { NewFiles }),
    ...(ending.IsPartial && { IsPartial: true }),
    ...(Findings && { Findings }),
    ...(job.Before.Services.length === 0 && { WasDown: true }),
    ...(StackVersion && { StackVersion }),
    ...(closedAt && { ClosedMs: Math.max(0, openedMs - timeMs(closedAt)) }),
  };
}
