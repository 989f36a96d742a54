/**
 * A loop of the leader that stores in `LeftAt` when a node's data was left behind. The time follows
 * from the replicas' records, but later moves and restores overwrite those.
 */
import { withLeftTimes } from "@/src/core/data/location/left_data.ts";
import type { Reconciler } from "@/src/roles/manager/control_loop.ts";

export const leftTimes: Reconciler = {
  name: "left data",
  tables: ["volume"],
  allKeys: (view) => [...view.all("volume")].map(({ ID }) => ID),
  keysOf: ({ object }) => [object.ID],
  reconcile(view, name) {
    const volume = view.get("volume", name);
    const object = volume && withLeftTimes(volume);
    const isDue = object && object !== volume;
    return { changes: isDue ? [{ op: "update", table: "volume", object }] : [] };
  },
};
