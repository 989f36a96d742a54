/** What a volume's record says about its backups, as far as a start with other data must know. */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";

/**
 * The slots whose data is on this node, in the form of the field `SavedSlots`, which lists the slots
 * that have a backup. A global service's slot becomes `SERVICE@NODE` with the node's name, because
 * a node's id does not outlast a rejoin.
 */
export const savedSlotsOn = (view: View, volume: Volume, nodeId: string): string[] =>
  slotsWithDataOn(volume, nodeId).map((slot) =>
    isReplica(slot) ? slot : `${serviceOfSlot(slot)}@${nameOfNode(view, nodeId)}`
  );
