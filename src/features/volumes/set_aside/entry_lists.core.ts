/**
 * Chooses the volumes whose set-aside data could replace lost data, and reads the nodes' answers
 * about it.
 */
import { companions } from "@/src/core/data/failover/companions.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import type { AnswerOf } from "@/src/model/calls/node_call.ts";
import type { View } from "@/src/model/view.ts";
import type { AsideData } from "@/src/model/data/volume.ts";
import type { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { nameOfAside } from "./aside_volume.model.ts";

const TIME = /^\d{4}-\d\d-\d\dT[\d:.]{8,12}Z$/;

/** One entry of set-aside data, with the name of its volume or folder. */
export type Found = { readonly name: string; readonly data: AsideData };

/**
 * The entries for `names` in a node's answer, whose ids are `NAME@TIME`. In the result, `Time` says
 * when the data was set aside, and `At` up to when it has the app's writes.
 */
export function asideIn(
  answer: AnswerOf<typeof DATA_CALLS["data-aside"]>,
  NodeID: string,
  names: readonly string[],
): Found[] {
  return answer.Aside.flatMap(
    ({ id, kind, writtenAt }): Found[] => {
      const name = nameOfAside(id);
      const Time = id.slice(name.length + 1);
      if (!names.includes(name) || !TIME.test(Time)) return [];
      // The data is as old as its last write, if that was before it was set aside.
      const At = writtenAt && TIME.test(writtenAt) && writtenAt < Time ? writtenAt : Time;
      const Kind = kindOfAside(kind);
      return [{ name, data: { NodeID, Time, At, Kind } }];
    },
  );
}

/** A node reports no kind for data that other data has replaced. */
function kindOfAside(kind: string | undefined): AsideData["Kind"] {
  if (kind === undefined) return "replaced";
  return kind === "moved" ? "moved" : "copy";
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
