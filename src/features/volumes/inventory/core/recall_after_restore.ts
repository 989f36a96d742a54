/**
 * Merges the records that nodes hand back into a store that was restored from a backup: for each
 * slot, the data that it got last wins. `told` is a place as the node's records have it.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { saveVolume, withoutOrigin } from "@/src/core/control/volume_places.ts";
import { placeOfSlot, placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { type DataRecord, generationOf, type ToldPlace } from "@/src/model/data/data_records.ts";
import { isDataName } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import {
  MAX_VOLUMES,
  type Volume,
  type VolumePlace,
  type VolumeUser,
} from "@/src/model/data/volume.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";

/**
 * Marks the nodes `Unheard`. A node that does not support volumes is left out, because no move,
 * restore or failover can have given it data.
 */
export function doubtNodes(tx: Transaction): void {
  for (const node of [...tx.all("node")].filter(({ Description }) => Description?.Volumes)) {
    tx.update("node", { ...node, Unheard: true });
  }
}

/** Gives each slot the newest data that the node knows of. Only an unheard node is believed. */
export function recallData(
  { tx }: ControlContext,
  { nodeId, records }: ControlArgs<"volume.recall">,
): null {
  const node = tx.get("node", nodeId);
  if (!node?.Unheard) return null;
  for (const { Name, Own, Others } of records.filter(({ Name }) => isDataName(Name))) {
    const stored = tx.get("volume", Name);
    if (!stored && tx.count("volume") >= MAX_VOLUMES) continue;
    let volume = stored ?? { ID: Name, Places: [] } as unknown as Volume;
    for (const told of [Own, ...Others]) volume = withToldPlace(tx, volume, told);
    saveVolume(tx, volume);
  }
  const { Unheard: _unheard, ...heardNode } = node;
  tx.update("node", heardNode);
  return null;
}

/** Whether a node's record would change the store. */
export function addsToStore(view: View, { Name, Own, Others }: DataRecord): boolean {
  const volume = view.get("volume", Name);
  return !volume || [Own, ...Others].some((told) => withToldPlace(view, volume, told) !== volume);
}

/** Merges a node's place into the volume's record. Returns `volume` itself if it adds nothing. */
function withToldPlace(view: View, volume: Volume, told: ToldPlace): Volume {
  const place = placeOn(volume, told.NodeID);
  // A "user" is a slot with the time at which it got the data. The node's `newer` users replace the
  // stored ones of the same slots, and the other stored users are `kept`.
  const newer = newerUsers(volume, told);
  const kept = (place?.Users ?? []).filter(({ Slot }) => !newer.some((user) => user.Slot === Slot));
  const users = [...kept, ...newer];
  // The generation identifies the data.
  const isSameData = kept.some(({ At }) => At === generationOf(told.Users));
  if (place && isSameData) {
    // The store knows this data, but maybe not all its slots, or that it has got files.
    if (told.Filled && !place.Filled) {
      return withPlace(volume, { ...place, ...filledFields(told), Users: users });
    }
    return newer.length > 0 ? withPlace(volume, { ...place, Users: users }) : volume;
  }
  if (newer.length === 0) return volume;

  // The node has other data than the store knows, so its record replaces the place. `withoutOrigin`
  // notes that the existing copies and backups are not of this data.
  const { NodeName, ...recalled } = told;
  const isRemovedNode = !view.get("node", told.NodeID);
  return withPlace(withoutOrigin(volume, told.NodeID), {
    ...recalled,
    ...(isRemovedNode && { NodeName }),
    Users: place?.Filled ? users : users.filter((user) => !hasGivenWay(user, told, newer)),
    UsedAt: newer.map(({ At }) => At).sort().at(-1)!,
  });
}

/** The slots of `told` that got this data later than any data that the store knows for them. */
function newerUsers(volume: Volume, told: ToldPlace): VolumeUser[] {
  return told.Users.filter(({ Slot, At }) => {
    const stored = placeOfSlot(volume, Slot)?.Users?.find((user) => user.Slot === Slot);
    return At > (stored?.At ?? "");
  });
}

function filledFields(
  { Birth, Traits }: ToldPlace,
): Pick<VolumePlace, "Filled" | "Birth" | "Traits"> {
  return { Filled: true, ...(Birth ? { Birth } : {}), ...(Traits && { Traits }) };
}

/**
 * Whether the store lists `replica` as a user of this data, although another replica of the same
 * service has got the data later. If `replica` never wrote there, it must be dropped, or both would
 * count as users.
 */
function hasGivenWay(replica: VolumeUser, told: ToldPlace, newer: readonly VolumeUser[]): boolean {
  if (told.Users.some(({ Slot }) => Slot === replica.Slot)) return false;
  const service = serviceOfSlot(replica.Slot);
  return newer.some(({ At, Slot }) => At > replica.At && serviceOfSlot(Slot) === service);
}
