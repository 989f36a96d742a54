/** Plans the restore of set-aside data, together with the data that was set aside with it. */
import type { View } from "@/src/model/view.ts";
import { companions, savedTogether } from "@/src/core/data/failover/companions.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { isLostOn } from "@/src/core/data/location/reach.ts";
import { planRestores, type RestorePlan } from "./restore_plan.ts";
import { SET_ASIDE_ID } from "../../records/model/snapshot.ts";
import { otherVersionRefusal, restoreThatSetAside } from "./former_states.ts";
import { folderMoves, presentName } from "./moved_snapshots.ts";

/** Data that a node has set aside as `name@time`. */
interface SetAside {
  readonly name: string;
  readonly time: string;
  readonly nodeId: string;
  /** All volumes and folders that the node has set aside at this time. */
  readonly names: readonly string[];
}

/** Plans to put set-aside data back in use on its node, with its tasks' other data of that time. */
export function planAsideRestore(view: View, setAside: SetAside): RestorePlan {
  const undo = restoreThatSetAside(view, setAside);
  const refusal = otherVersionRefusal(view, setAside);
  const plan = refusal ? { restores: [], problems: [refusal] } : planDataAlone(view, setAside);
  return { ...plan, ...(undo && { undo }) };
}

function planDataAlone(view: View, setAside: SetAside): RestorePlan {
  const { time, nodeId } = setAside;
  const moves = folderMoves(view);
  const today = (name: string): string => presentName(view, name, moves);
  const name = today(setAside.name);
  const savedNames = new Map([...setAside.names, setAside.name].map((old) => [today(old), old]));
  const names = namesToBringBack(view, { name, time, nodeId, names: [...savedNames.keys()] });
  // The data is described as one made-up snapshot, which has an entry for each name.
  const snapshots = names.map((Volume) => ({
    ID: SET_ASIDE_ID,
    Volume,
    ...((savedNames.get(Volume) ?? Volume) !== Volume && { SavedAs: savedNames.get(Volume)! }),
    Time: time,
    With: names.filter((other) => other !== Volume),
  }));
  const snapshot = snapshots.find(({ Volume }) => Volume === name)!;
  return planRestores(view, snapshots, { names: [name], nodeId, snapshot });
}

/**
 * Chooses among the volumes and folders that the node has set aside at one time: the named one,
 * those that its tasks use too, those of its app that were lost with it, and those of which the
 * store has no record.
 */
function namesToBringBack(view: View, { name, nodeId, names }: SetAside): string[] {
  const places = view.get("volume", name)?.Places ?? [];
  const ofSameTasks = new Set(places.flatMap(({ NodeID }) => savedTogether(view, name, NodeID)));
  const lostWithIt = places.flatMap(({ NodeID }) => lostCompanions(view, name, NodeID));
  const hasNoRecord = (other: string): boolean => !view.get("volume", other);
  const listed = names.filter((other) =>
    other === name || ofSameTasks.has(other) || lostWithIt.includes(other) || hasNoRecord(other)
  );
  // A folder inside another one has no entry of its own in the node's list.
  const nested = [...ofSameTasks].filter((inner) =>
    listed.some((outer) => liesIn(view, inner, outer, nodeId))
  );
  return [...new Set([...listed, ...nested])];
}

/** The data that would fail over together with `name`, and that slots still miss on the node. */
function lostCompanions(view: View, name: string, nodeId: string): string[] {
  return companions(view, name, nodeId).filter((other) => {
    const volume = view.get("volume", other);
    return volume && isLostOn(view, other, nodeId) && slotsWithDataOn(volume, nodeId).length > 0;
  });
}
