/** Lists the running moves for the cluster's list of jobs. */
import type { RunningJob } from "@/src/core/control/jobs.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { endMove } from "./move_ends.ts";
import { jobOfMove, moveProgress } from "../move_progress.model.ts";
import type { View } from "@/src/model/view.ts";
import { CANCELLED } from "@/src/model/job.ts";

export function* moveJobs(view: View): Iterable<RunningJob> {
  const moving = [...view.all("volume")].filter(({ Move }) => Move)
    .sort((a, b) => a.ID < b.ID ? -1 : 1);
  for (const [ID, volumes] of Map.groupBy(moving, ({ Move }) => jobOfMove(Move!))) {
    yield { ID, Names: volumes.map((volume) => volume.ID), ...listedMove(volumes) };
  }
}

function listedMove(volumes: readonly Volume[]): Omit<RunningJob, "ID"> {
  const moves = volumes.map(({ Move }) => Move!);
  const { Stack } = moves[0]!;
  return {
    Kind: "move",
    ...(Stack && { Stack }),
    ...moveProgress(moves[0]!),
    Cancel: { Effect: "the data stays where it is" },
    end(context) {
      for (const id of new Set(moves.map(({ ID }) => ID))) {
        endMove(context, { id, result: { Problem: CANCELLED } });
      }
    },
  };
}
