/** Lists a node's tasks together with those that will follow their data to it after a move. */
import type { Task } from "../../../model/tasks/task.ts";
import { dataNames } from "../../../model/data/task_data.ts";
import { isTerminal } from "../../../model/tasks/task_state.ts";
import type { View } from "../../../model/view.ts";
import { reservedMove } from "../jobs/reservation.ts";

/** A node's tasks that have not ended, and those whose data is being moved to it. */
export function ownAndComingTasks(view: View, nodeId: string): Task[] {
  const coming = [...view.all("volume")].flatMap((volume) => {
    const move = reservedMove(volume);
    if (move?.To !== nodeId) return [];
    return [...view.tasksOfNode(move.NodeID)].filter((task) => dataNames(task).includes(volume.ID));
  });
  return [...view.tasksOfNode(nodeId), ...coming].filter(({ Status }) => !isTerminal(Status.State));
}
