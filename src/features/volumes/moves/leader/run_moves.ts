/**
 * Hands the stored moves to a runner. One job has the move of a volume and its companions, or all
 * moves of a stack: one for each node that has some of its data.
 */
import { messageOf } from "@/src/base/errors.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { JobRunner } from "@/src/roles/manager/job_runner.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { jobOfMove } from "../move_progress.model.ts";
import { MovedData } from "./moved_data.ts";
import { moveJob, type MoveRun, type StoredMove } from "./move_steps.ts";

interface MoveJob {
  readonly ID: string;
  readonly Kind: "move";
  readonly StartedAt: string;
  readonly IsUrgent: boolean;
  readonly moves: readonly StoredMove[];
}

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runMoves(work: VolumeWork, leading: AbortSignal): void {
  const { store, clock, logger, perform } = work.options;
  const movedData = new MovedData(work);
  movedData.start(leading);
  const matters = ({ table, object }: Applied) =>
    table === "volume" || (table === "node" && isLost(store, object.ID));
  new JobRunner<MoveJob, MoveRun>({
    clock,
    logger,
    kinds: { move: moveJob },
    records: {
      list: () => storedJobs(store),
      watch: (onChange) =>
        store.onApply((changes) => changes.some(matters) && onChange(), ["volume", "node"]),
      fail: ({ moves }, error) =>
        perform("volume.moved", { id: moves[0]!.move.ID, result: { Problem: messageOf(error) } }),
    },
    contextOf: ({ moves }, signal) => ({
      work: work.of({ ID: jobOfMove(moves[0]!.move), Kind: "move" }),
      moves,
      signal,
      leading,
      onMoved: () => void movedData.askSources(leading),
    }),
  }).start(leading);
}

function storedJobs(view: View): MoveJob[] {
  const moving = [...view.all("volume")].filter(({ Move }) => Move);
  // Volumes that move together each have a record of the same move.
  const allMoves = [...Map.groupBy(moving, ({ Move }) => Move!.ID).values()]
    .map((volumes) => ({ move: volumes[0]!.Move!, names: volumes.map(({ ID }) => ID).sort() }));
  // The time tells a stack's job from one that was cancelled just before.
  const jobs = Map.groupBy(allMoves, ({ move }) => `${jobOfMove(move)} ${move.StartedAt}`);
  return [...jobs].map(([ID, moves]) => ({
    ID,
    Kind: "move",
    StartedAt: moves[0]!.move.StartedAt,
    IsUrgent: moves.some(({ move }) => isAppDown(view, move)),
    moves,
  }));
}

/**
 * Either an earlier leader has stopped the tasks, or the node with the data is lost. In the second
 * case the move must fail soon, because a volume cannot fail over while it moves.
 */
const isAppDown = (view: View, { Phase, From }: VolumeMove): boolean =>
  Phase === "switch" || isLost(view, From);

const isLost = (view: View, nodeId: string): boolean =>
  (view.get("node", nodeId)?.Status.State ?? "down") === "down";
