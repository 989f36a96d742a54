/** The basic questions to the record of a volume or folder, and to its places. */
import { timeMs, timeText } from "../../../model/meta.ts";
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";

export const placeOn = (volume: Volume | undefined, nodeId: string): VolumePlace | undefined =>
  volume?.Places.find(({ NodeID }) => NodeID === nodeId);

/**
 * The place itself, and other places with the same data. A machine that has joined again has two
 * until its old node is removed. `Birth`, the creation time of its folder, identifies the data.
 */
export const twinsOf = ({ Places }: Volume, place: VolumePlace): VolumePlace[] =>
  place.Birth === undefined ? [place] : Places.filter(({ Birth }) => Birth === place.Birth);

type PlacesBySlot = Map<string, { place: VolumePlace; at: string }>;

/** Records never change, so each is indexed once. An entry is freed together with its record. */
const INDEXES = new WeakMap<Volume, PlacesBySlot>();

/**
 * The data that a slot used last, even if that node was lost or removed. Undefined if
 * the slot has never used the volume.
 */
export function placeOfSlot(volume: Volume | undefined, slot: string): VolumePlace | undefined {
  if (!volume) return undefined;
  let bySlot = INDEXES.get(volume);
  if (!bySlot) {
    bySlot = indexBySlot(volume);
    INDEXES.set(volume, bySlot);
  }
  return bySlot.get(slot)?.place;
}

function indexBySlot(volume: Volume): PlacesBySlot {
  const bySlot: PlacesBySlot = new Map();
  for (const place of volume.Places) {
    for (const { Slot, At } of place.Users ?? []) {
      const newest = bySlot.get(Slot);
      if (!newest || At > newest.at) bySlot.set(Slot, { place, at: At });
    }
  }
  return bySlot;
}

/** The slots that have last used the volume's data on this node. */
export function slotsWithDataOn(volume: Volume, nodeId: string): string[] {
  return (placeOn(volume, nodeId)?.Users ?? []).map(({ Slot }) => Slot)
    .filter((slot) => placeOfSlot(volume, slot)?.NodeID === nodeId);
}

/** Whether a person has given up the data on this node, or all its slots have other data now. */
export function isLeft(volume: Volume, nodeId: string): boolean {
  const { Dismissed = false, Users = [] } = placeOn(volume, nodeId) ?? {};
  return Dismissed || (Users.length > 0 && slotsWithDataOn(volume, nodeId).length === 0);
}

/**
 * The time to record for a new use of a volume. It follows all earlier uses even if the leader's
 * clock is behind, because the order of the uses decides where a slot's data is.
 */
export function timeOfUse({ Places }: Pick<Volume, "Places">, nowMs: number): string {
  const times = Places.flatMap(({ UsedAt, Users = [] }) => [UsedAt, ...Users.map(({ At }) => At)]);
  return timeText(times.reduce((ms, time) => Math.max(ms, (timeMs(time) || 0) + 1), nowMs));
}

/** Whether another node has a standby copy of the volume's data on the node `nodeId`. */
export const hasCopyOf = ({ Copies = [] }: Volume, nodeId: string): boolean =>
  Copies.some(({ From, NodeID }) => From === nodeId && NodeID !== nodeId);

/**
 * True if the volume's original data is lost and only copies remain. The volume then fails over to
 * a copy at once. Such a record has no place, and its copies have an empty `From`.
 */
export const isOnlyCopied = (volume: Volume | undefined): boolean =>
  volume?.CopyPlan !== undefined && volume.Places.length === 0 && hasCopyOf(volume, "");
