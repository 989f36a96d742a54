/** Computes a volume's record after a move to another node has succeeded. */
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import { isLeft, placeOfSlot, placeOn, timeOfUse } from "@/src/core/data/location/places.ts";
import { lossToKeep } from "@/src/core/data/failover/emptied_copies.ts";
import { backupsFollow, inNewFolder } from "../../inventory/core/volume_records.ts";

type LastMove = NonNullable<Volume["LastMove"]>;

export function afterSuccess(volume: Volume, lastMove: LastMove, nowMs: number): Volume {
  const { From: from, To: to } = lastMove;
  const otherPlaces = volume.Places
    .filter((place) => place.NodeID !== from && place.NodeID !== to)
    .map((place) => place.NewerOn === from ? { ...place, NewerOn: to } : place);
  return {
    ...volume,
    // Scheduled backups go on with the data on the target.
    ...backupsFollow(volume, from, to),
    LastMove: lastMove,
    Copies: copiesAfterMove(volume, from, to),
    Places: [...otherPlaces, movedPlace(volume, from, to, nowMs)],
  };
}

/** The standby copies follow the data. The move has used up the copy on the target. */
function copiesAfterMove(volume: Volume, from: string, to: string): NonNullable<Volume["Copies"]> {
  return (volume.Copies ?? []).filter((copy) => copy.NodeID !== to).map((copy) => {
    // The move has set the target's own data aside, so the copies of that data have no source. Such
    // a copy names its own node in `From`.
    const source = copy.From === to ? copy.NodeID : copy.From;
    // The copies of the moved data now have the target as their source.
    return { ...copy, From: source === from ? to : source };
  });
}

/** The place on the target, which replaces the places of both nodes. */
function movedPlace(volume: Volume, from: string, to: string, nowMs: number): VolumePlace {
  // The source's place, without the fields that describe its old folder.
  const { NewerOn, ...place } = inNewFolder(placeOn(volume, from) ?? { NodeID: to });
  const usedAt = timeOfUse(volume, nowMs);
  // Slots whose data was set aside on the target continue with the moved data.
  const targetUsers = (placeOn(volume, to)?.Users ?? [])
    .filter((user) => placeOfSlot(volume, user.Slot)?.NodeID === to);
  const users = targetUsers.concat(place.Users ?? []);
  const lastUserOfEachSlot = users
    .filter((user) => users.findLast((other) => other.Slot === user.Slot) === user);
  // `NewerOn` names a node with newer data than this place has.
  const isNewerElsewhere = NewerOn !== undefined && NewerOn !== to;
  // Tasks had left this data for other data, and the move makes them use it again.
  const revivesOlderData = place.Users?.length && isLeft(volume, from) &&
    !volume.Places.some((other) => other.NewerOn === from);
  return {
    ...place,
    ...lossToKeep(volume, from, to),
    ...(isNewerElsewhere && { NewerOn }),
    ...(revivesOlderData && { Revived: true }),
    Users: lastUserOfEachSlot.map((user) => ({ ...user, At: usedAt })),
    NodeID: to,
    UsedAt: usedAt,
  };
}
