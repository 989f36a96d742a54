/** How lists of jobs show a move. */
import type { JobProgress } from "@/src/model/job.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";

export function moveProgress({ Phase, Bytes = 0, Total = 0 }: VolumeMove): JobProgress {
  if (Phase === "switch") return { Step: "its tasks are stopped, copying the rest" };
  if (Total <= 0) return { Step: "copying" };
  return { Step: `copying ${Math.min(99, Math.floor(100 * Bytes / Total))}%` };
}

/** The moves of one stack are one job. */
export const jobOfMove = ({ ID, Stack }: VolumeMove): string =>
  Stack === undefined ? ID : `${Stack}.move`;
