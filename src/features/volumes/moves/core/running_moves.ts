/** Lists the running moves for the cluster's list of jobs. */
import type { RunningJob } from "@/src/core/control/jobs.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { endMove } from "./move_ends.ts";
import { jobOfMove, moveProgress } from "../move_progress.model.ts";
import type { View } from "@/src/model/view.ts";
import { CANCELLED } from "@/src/model/job.ts";

export function* moveJobs(view: View): Iterable<RunningJob> {
  const moving = [...view.all("volume")].filter(({ Move }) => Move)
    .sort((a, b) => a.ID < b.ID ? -1 : 1);
  for (const [ID, volumes] of Map.groupBy(moving, ({ Move }) => jobOfMove(Move!))) {
    yield { ID, Names: volumes.map((volume) => volume.ID), ...listedMove(volumes[0]!.Move!) };
  }
}

function listedMove(move: VolumeMove): Omit<RunningJob, "ID"> {
  const { Stack } = move;
  return {
    Kind: "move",
    ...(Stack && { Stack }),
    ...moveProgress(move),
    Cancel: { Effect: "the data stays where it is" },
    end: (context) => void endMove(context, { id: move.ID, result: { Problem: CANCELLED } }),
  };
}
