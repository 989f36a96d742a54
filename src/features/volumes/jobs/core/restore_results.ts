/** Writes a successful restore into a volume's record. */
import { replicasOf } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume, VolumePlace, VolumeUser } from "@/src/model/data/volume.ts";
import { isReplica, type JobResult } from "@/src/model/data/volume_backup.ts";
import { isFilledBy, withoutAwaited } from "@/src/core/data/waits/awaited_after_loss.ts";
import {
  placeOfSlot,
  placeOn,
  slotsWithDataOn,
  timeOfUse,
} from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { serviceOfSlot, STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import { withoutOrigin, withoutPlace } from "@/src/core/control/volume_places.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";

/** Records a successful restore, which gives the slots `restored` the data on its node. */
export function withRestoreResult(
  view: Transaction,
  before: Volume,
  result: JobResult,
  restored: readonly string[],
): Volume {
  const { NodeID } = result;
  const At = timeOfUse(before, view.nowMs);
  // The slots of global services cannot leave the node, so they get the restored data too.
  const globalSlots = slotsWithDataOn(before, NodeID).filter((slot) => !isReplica(slot));
  const slots = [...new Set([...restored, ...globalSlots])];
  const Users = slots.map((slot) => ({ ...userOf(view, before, slot), At }));
  const abandoned = before.Places
    .filter((place) => place.NodeID !== NodeID && losesAllSlots(before, place, slots));
  let volume = withoutReplacedData(before, NodeID);
  for (const place of abandoned) volume = withAbandonedPlace(volume, place);
  const place = restoredPlace(before, NodeID, At, Users);
  // After the loss of all machines, tasks wait for the restore of their data. That wait ends here.
  // `isFilledBy` says whether this restore brings back the data that an entry waits for.
  volume = withoutAwaited(volume, (data) => isFilledBy(data, slots, nameOfNode(view, NodeID)));
  return { ...withPlace(volume, place), BackupOf: NodeID, LastRestore: result };
}

/** The new place keeps only where the folder's link leads, and the id of its backups' history. */
function restoredPlace(
  before: Volume,
  NodeID: string,
  At: string,
  Users: VolumeUser[],
): VolumePlace {
  const { Path, Origin } = placeOn(before, NodeID) ?? {};
  return {
    NodeID,
    ...(Path && { Path }),
    ...(Origin && { Origin }),
    UsedAt: At,
    Saved: true,
    ...(Users.length > 0 ? { Users } : {}),
  };
}

/** Whether a restored slot has used this place, and no other slot has its data there. */
function losesAllSlots(volume: Volume, place: VolumePlace, restored: readonly string[]): boolean {
  if (!place.Users?.some(({ Slot }) => restored.includes(Slot))) return false;
  return slotsWithDataOn(volume, place.NodeID).every((slot) => restored.includes(slot));
}

/**
 * Forgets the node's old data and its standby copy, which the restore has set aside. Standby copies
 * of that data on other nodes are newer than the restored data, so they must neither be overwritten
 * nor be used in a failover. `withoutOrigin` ensures that: it detaches copies from their source.
 */
function withoutReplacedData(before: Volume, nodeId: string): Volume {
  const { CopyProblem: _copyProblem, ...rest } = before;
  const Copies = rest.Copies?.filter((copy) => copy.NodeID !== nodeId);
  // The empty node id is the source of copies whose original is lost.
  const volume = withoutOrigin({ ...rest, ...(Copies ? { Copies } : {}) }, "");
  return withoutPlace(withoutOrigin(volume, nodeId), nodeId);
}

/**
 * Updates a place that the restored slots have left. Its data stays on record, unless it is missing
 * (`GoneAt`) or a failover has yet to put it there (`Adopting`).
 */
function withAbandonedPlace(before: Volume, { NodeID, GoneAt, Adopting }: VolumePlace): Volume {
  if (GoneAt || Adopting) return withoutPlace(before, NodeID);
  const volume = withoutOrigin(before, NodeID);
  const { NewerOn: _newerOn, ...place } = placeOn(volume, NodeID)!;
  return withPlace(volume, place);
}

/** The slot's entry in the `Users` of its place, or a new entry if the slot has no place. */
function userOf(view: View, volume: Volume, Slot: string): Omit<VolumeUser, "At"> {
  const known = placeOfSlot(volume, Slot)?.Users?.find((user) => user.Slot === Slot);
  const spec = view.byName("service", serviceOfSlot(Slot))?.Spec;
  const Stack = spec?.Labels?.[STACK_LABEL];
  if (known) return known;
  return { Slot, ...(Stack ? { Stack } : {}), ...(spec ? { Replicas: replicasOf(spec) } : {}) };
}
