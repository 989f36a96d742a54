/**
 * The rules for awaited data, whose tasks wait whatever their mode and policy. An entry ends with a
 * restore or a reset, or when a node reports the very same data. So the list also says what a
 * repeated recovery must still restore.
 */
import { shellWord } from "../../../base/shell_words.ts";
import { nodeName } from "../../../model/nodes/node.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { dataTitle } from "../../../model/data/task_data.ts";
import type { View } from "../../../model/view.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { type AwaitedData, isReplica, kinship } from "../../../model/data/volume_backup.ts";
import type { Wait } from "../../../model/tasks/wait.ts";
import { placeOfSlot } from "../location/places.ts";

/** Why the task must wait for lost data, or undefined. `volumes` are the records of its data. */
export function waitsForRecovery(
  view: View,
  task: Task,
  volumes: readonly Volume[],
): Wait | undefined {
  for (const volume of volumes) {
    const data = volume.Awaited?.find((awaited) => isNeeded(view, task, volume, awaited));
    if (!data) continue;
    const { Node, BackupAt } = data;
    const quotedName = shellWord(volume.ID);
    const lost = `waits for ${dataTitle(volume.ID)}, which was lost with ${Node}`;
    const Ways = [{ Text: `to start without it: fleet volume reset ${quotedName}`, Risky: true }];
    return BackupAt === undefined
      ? { Kind: "data-lost", Problem: `${lost} and has no backup`, Node, Ways }
      : {
        Kind: "data-lost",
        Problem: lost,
        Node,
        Command: `fleet volume restore ${quotedName}`,
        Ways,
      };
  }
  return undefined;
}

/** Whether the lost data is the task's. A global service's task needs the data of its own node. */
function isNeeded(view: View, task: Task, volume: Volume, { Node, Slots }: AwaitedData): boolean {
  if (task.Slot === undefined) {
    const node = view.get("node", task.NodeID ?? "");
    return node !== undefined && nodeName(node) === Node;
  }
  const slot = slotName(task);
  // A slot that never had data waits too, because it would have found the lost data and used it.
  // The exception is a further replica of the same service, which gets data of its own.
  if (Slots.includes(slot)) return true;
  const hasOwnData = placeOfSlot(volume, slot) !== undefined;
  return !hasOwnData && kinship([slot], Slots) !== "sibling";
}

/** Whether a restore for `slots` on the node with this name brings the data back. */
export function isFilledBy(data: AwaitedData, slots: readonly string[], node: string): boolean {
  // A replica's data is known by its slot, wherever it is restored.
  if (data.Slots.some(isReplica)) return data.Slots.some((slot) => slots.includes(slot));
  // A global service's data belongs to its node. Any restore will do for data that no slot used.
  return data.Node === node || data.Slots.length === 0;
}

/** Removes the entries of `Awaited` for which `isOver` is true. */
export function withoutAwaited(before: Volume, isOver: (data: AwaitedData) => boolean): Volume {
  const { Awaited: entries, ...volume } = before;
  if (!entries) return before;
  const Awaited = entries.filter((data) => !isOver(data));
  return Awaited.length > 0 ? { ...volume, Awaited } : volume;
}

/** Ends the wait for data that has survived after all. It is newer than its backup. */
export function withoutFound(view: View, volume: Volume): Volume {
  // A folder's creation time (its birth) identifies the data.
  const isOnSomeNode = (birth: string) =>
    volume.Places.some((place) =>
      place.Birth === birth && !place.GoneAt && view.get("node", place.NodeID)
    );
  return withoutAwaited(volume, ({ Birth }) => Birth !== undefined && isOnSomeNode(Birth));
}
