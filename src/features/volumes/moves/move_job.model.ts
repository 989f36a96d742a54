/** The row of a move in the table `job`, and the forms in which clients see it. */
import { MoveCause, type VolumeMove } from "@/src/model/data/volume.ts";
import { findJob, type JobProgress, jobsOfKind } from "@/src/model/job.ts";
import { type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { commonJobFields, type NewRow } from "@/src/model/stored_job.ts";
import type { View } from "@/src/model/view.ts";

/** The volumes and folders that move from one node. */
const MoveSource = obj({
  /** Clients and nodes know the move by this id. One source has the id of the job. */
  ID: str,
  From: str,
  Names: list(str),
  /** Bytes sent so far, out of `Total`. */
  Bytes: opt(int),
  Total: opt(int),
});
export type MoveSource = Infer<typeof MoveSource>;

/** All sources take each step together, so all data moves or none. */
export const MoveRow = obj({
  ...commonJobFields,
  Kind: oneOf(["move"]),
  StartedAt: str,
  To: str,
  Sources: list(MoveSource),
  /** The volume that a person has asked to move. The others follow, because its tasks use them. */
  Named: opt(str),
  Cause: opt(MoveCause),
  /** `copy`: the tasks still run. `switch`: no task may use the data. */
  Step: oneOf(["copy", "switch"]),
  /** When the step `switch` began. */
  StoppedAt: opt(str),
});
export type MoveRow = Infer<typeof MoveRow>;
export type MoveJob = NewRow<MoveRow>;

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind {
    move: MoveRow;
  }
}

export const moveJobs = (view: View): MoveJob[] => jobsOfKind(view, ["move"]);

export const movesOfStack = (view: View, stack: string): MoveJob[] =>
  moveJobs(view).filter(({ Stack }) => Stack === stack);

/** The job that has the source with this id. */
export const jobOfSource = (view: View, id: string): MoveJob | undefined =>
  moveJobs(view).find(({ Sources }) => Sources.some(({ ID }) => ID === id));

export const movingNames = ({ Sources }: MoveJob): string[] =>
  Sources.flatMap(({ Names }) => Names).sort();

/** One source's share of the job. */
export function moveFrom(job: MoveJob, { Names: _, ...source }: MoveSource): VolumeMove {
  const { To, Step: Phase, StartedAt, StoppedAt, Stack, Cause } = job;
  return {
    ...source,
    To,
    Phase,
    StartedAt,
    ...(StoppedAt && { StoppedAt }),
    ...(Stack && { Stack }),
    ...(Cause && { Cause }),
  };
}

/** The running move of a volume or folder. */
export function moveOf(view: View, name: string): VolumeMove | undefined {
  const volume = view.get("volume", name);
  const job = findJob(view, volume?.Reserved?.ID, ["move"]);
  const source = job?.Sources.find(({ Names }) => Names.includes(name));
  if (!job || !source) return volume?.Move;
  const With = job.Named === name ? undefined : job.Named;
  return { ...moveFrom(job, source), ...(With && { With }) };
}

export function moveProgress(move: Pick<VolumeMove, "Phase" | "Bytes" | "Total">): JobProgress {
  const { Phase, Bytes = 0, Total = 0 } = move;
  if (Phase === "switch") return { Step: "its tasks are stopped, copying the rest" };
  if (Total <= 0) return { Step: "copying" };
  return { Step: `copying ${Math.min(99, Math.floor(100 * Bytes / Total))}%` };
}
