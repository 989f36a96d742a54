/** Tries the move of a volume or a whole stack without storing anything, for its dry run. */
import { tryStackMove } from "./stack_moves.ts";
import type { View } from "@/src/model/view.ts";
import type { StackMoveAnswer } from "../stack_move.model.ts";
import { rehearsal } from "../../jobs/core/rehearsal.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { moveVolume } from "./volume_moves.ts";
import type { DataOnNode } from "../../jobs/stack_data.model.ts";
import { jobOfSource, moveOf } from "../move_job.model.ts";

interface RehearsedMove {
  readonly plan: StackMoveAnswer;
  /** The volumes and folders that would move, with their present nodes. None lies inside another. */
  readonly data: readonly DataOnNode[];
}

/** Starts the stack's move in a transaction that is thrown away. */
export function rehearseMove(view: View, stack: string, to: string, nowMs: number): RehearsedMove {
  const context = rehearsal(view, nowMs);
  const plan = tryStackMove(context, { name: stack, to });
  const data = plan.Moves.flatMap(({ Names }) => Names)
    .map((Name) => ({ Name, NodeID: moveOf(context.tx, Name)!.From }));
  return { plan, data: outermostParts(view, data) };
}

/** The target of the volume's move, and all data that would move. @throws FleetError its refusal */
export function rehearseVolumeMove(
  view: View,
  args: ControlArgs<"volume.move">,
  nowMs: number,
): { to: string; names: readonly string[] } {
  const context = rehearsal(view, nowMs);
  const { id, to } = moveVolume(context, args);
  const { Sources } = jobOfSource(context.tx, id)!;
  return { to, names: Sources.find(({ ID }) => ID === id)!.Names };
}

/** Leaves out data that lies inside other data. Of two names for one folder, the first stays. */
function outermostParts(view: View, parts: readonly DataOnNode[]): DataOnNode[] {
  return parts.filter((part, index) =>
    !parts.some((other, otherIndex) => {
      if (otherIndex === index || other.NodeID !== part.NodeID) return false;
      if (!liesIn(view, part.Name, other.Name, part.NodeID)) return false;
      const isListedEarlier = otherIndex < index;
      // Two names that each lie in the other are the same folder.
      return isListedEarlier || !liesIn(view, other.Name, part.Name, part.NodeID);
    })
  );
}
