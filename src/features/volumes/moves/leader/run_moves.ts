/** Hands the stored moves to a runner. */
import { messageOf } from "@/src/base/errors.ts";
import type { View } from "@/src/model/view.ts";
import { JobRunner } from "@/src/roles/manager/job_runner.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import type { MoveJob } from "../move_job.model.ts";
import { MovedData } from "./moved_data.ts";
import { moveJob, type MoveRun } from "./move_steps.ts";

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runMoves(work: VolumeWork, leading: AbortSignal): void {
  const { store, clock, logger, perform } = work.options;
  const movedData = new MovedData(work);
  movedData.start(leading);
  new JobRunner<"move", MoveRun>({
    store,
    clock,
    logger,
    kinds: { move: moveJob },
    isUrgent: isAppDown,
    contextOf: (job, signal) => ({
      work: work.of(job),
      job,
      signal,
      leading,
      onMoved: () => void movedData.askSources(leading),
    }),
    fail: ({ ID: id }, error) =>
      perform("volume.moved", { id, result: { Problem: messageOf(error) } }),
  }).start(leading);
}

/**
 * Either an earlier leader has stopped the tasks, or a node with the data is lost. In the second
 * case the move must fail soon, because a volume cannot fail over while it moves.
 */
const isAppDown = (view: View, { Step, Sources }: MoveJob): boolean =>
  Step === "switch" || Sources.some(({ From }) => isLost(view, From));

const isLost = (view: View, nodeId: string): boolean =>
  (view.get("node", nodeId)?.Status.State ?? "down") === "down";
