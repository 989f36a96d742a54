/** Tells which slots still depend on a volume's data on one node. */
import type { Volume } from "../../../model/data/volume.ts";
import { slotsWithDataOn } from "./places.ts";
import { dataOf, nextTaskOf } from "./task_data.ts";
import type { View } from "../../../model/view.ts";

/** The slots whose next task needs the data that a node has of a volume. */
export function slotsInNeed(view: View, volume: Volume, nodeId: string): string[] {
  return slotsWithDataOn(volume, nodeId).filter((slot) => {
    const task = nextTaskOf(view, slot);
    return task !== undefined && dataOf(view, task).some(({ name }) => name === volume.ID);
  });
}
