/**
 * Chooses the volumes whose set-aside data could replace lost data, and reads the nodes' answers
 * about it.
 */
import { companions } from "@/src/core/data/failover/companions.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import type { View } from "@/src/model/view.ts";
import type { AsideData } from "@/src/model/data/volume.ts";
import type { NodeTree } from "../jobs/data_calls.model.ts";

const TIME = /^\d{4}-\d\d-\d\dT[\d:.]{8,12}Z$/;

/** One entry of set-aside data, with the name of its volume or folder. */
export type Found = { readonly name: string; readonly data: AsideData };

/**
 * The whole trees of `names` in a node's answer. In the result, `Time` says when the data was set
 * aside, and `At` up to when it has the app's writes.
 */
export function asideIn(
  trees: readonly NodeTree[],
  NodeID: string,
  names: readonly string[],
): Found[] {
  const usable = trees
    .filter(({ name, time, isPartial }) => !isPartial && names.includes(name) && TIME.test(time));
  return usable.map(({ name, time: Time, reason, writtenAt }) => {
    // The data is as old as its last write, if that was before it was set aside.
    const At = writtenAt && TIME.test(writtenAt) && writtenAt < Time ? writtenAt : Time;
    const Kind = reason === "moved" || reason === "replaced" ? reason : "copy";
    return { name, data: { NodeID, Time, At, Kind } };
  });
}

/**
 * The names of the volumes and folders that are missing on the node where a replica used them last.
 * They count even while the stack is down and no task waits for them. A volume's `Places` are its
 * nodes, `GoneAt` marks missing data, and `slotsWithDataOn` lists the replicas that rely on that data.
 */
export const goneNames = (view: View): string[] =>
  [...view.all("volume")].filter((volume) =>
    volume.Places.some(({ GoneAt, NodeID }) => GoneAt && slotsWithDataOn(volume, NodeID).length > 0)
  ).map(({ ID }) => ID);

/** The names with their "companions": the data that must be restored from the same moment. */
export function withCompanions(view: View, names: readonly string[]): string[] {
  const related = [...new Set(names)].flatMap((name) =>
    (view.get("volume", name)?.Places ?? []).flatMap(({ NodeID }) => companions(view, name, NodeID))
  );
  return [...new Set(related)].sort();
}
