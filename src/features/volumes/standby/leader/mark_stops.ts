/**
 * A loop of the leader that stores when copied data enters or leaves a planned stop, such as a
 * drain or `fleet stop`. `core/data/failover/planned_stops.ts` decides that.
 */
import { withPlannedStops } from "@/src/core/data/failover/planned_stops.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import type { Reconciler } from "@/src/roles/manager/control_loop.ts";

export const markStops: Reconciler = {
  name: "planned stops",
  tables: ["volume", "node", "task"],
  allKeys: copiedNames,
  keysOf({ table, object }, view) {
    if (table === "node") return copiedNames(view);
    const names = table === "task" ? dataNames(object) : [object.ID];
    return names.filter((name) => isCopied(view.get("volume", name)));
  },
  reconcile(view, name, nowMs) {
    const volume = view.get("volume", name);
    const object = volume && withPlannedStops(view, volume, nowMs);
    const isDue = object && object !== volume;
    return { changes: isDue ? [{ op: "update", table: "volume", object }] : [] };
  },
};

function copiedNames(view: View): string[] {
  return [...view.all("volume")].filter(isCopied).map(({ ID }) => ID);
}

/** A stop must also end when the last copy of its data is dropped. */
const isCopied = (volume: Volume | undefined): boolean =>
  !!volume?.Copies?.length || !!volume?.Places.some(({ Stop }) => Stop);
