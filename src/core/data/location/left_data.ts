/**
 * Tells since when a place is left behind: its slots have gone on with data on another node, for
 * example after a failover.
 */
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import { isLeft } from "./places.ts";

/**
 * When the place's slots went on with other data; undefined if they have not. After a failover, it
 * is the time at which the place's node was lost.
 */
export function leftAt(volume: Volume, place: VolumePlace): string | undefined {
  if (!isLeft(volume, place.NodeID)) return undefined;
  // The times at which the same slots began to use other places. The first of them counts.
  const times = (place.Users ?? []).flatMap((earlierUse) =>
    volume.Places.flatMap(({ Users = [], FromCopy }) =>
      Users.filter(({ Slot, At }) => Slot === earlierUse.Slot && At > earlierUse.At)
        .map(({ At }) => FromCopy?.LostAt ?? At)
    )
  );
  return place.LeftAt ?? times.sort()[0];
}

/**
 * Stores {@link leftAt} in each place as `LeftAt`, because later moves and restores overwrite the
 * times that it comes from. Returns `volume` itself if nothing changes.
 */
export function withLeftTimes(volume: Volume): Volume {
  if (volume.Places.every((place) => place.LeftAt === leftAt(volume, place))) return volume;
  const Places = volume.Places.map((place) => {
    const { LeftAt: _, ...rest } = place;
    const LeftAt = leftAt(volume, place);
    return LeftAt ? { ...rest, LeftAt } : rest;
  });
  return { ...volume, Places };
}
