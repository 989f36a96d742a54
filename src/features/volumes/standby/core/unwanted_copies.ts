/** Decides which standby copies the leader drops. */
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import {
  type CopiedSet,
  copiedSets,
  copiesOn,
  momentOf,
  sourcesOf,
} from "@/src/core/data/failover/copied_sets.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { canFailOverTo } from "./copy_targets.ts";
import { isCopied } from "@/src/core/data/standby/covered_data.ts";
import { isLostOn, isReady } from "@/src/core/data/location/reach.ts";

/** A copy that is no longer needed. */
export interface UnwantedCopy {
  readonly volume: string;
  readonly nodeId: string;
  /** True if no node has the copy's data any more. The copy is then set aside, not deleted. */
  readonly isLast: boolean;
}

/**
 * Returns the surplus copies. While a volume's data may be lost, it keeps all copies that a
 * failover can use.
 */
export function unwantedCopies(view: View): UnwantedCopy[] {
  const sets = copiedSets(view);
  return [...view.all("volume")].flatMap((volume) => {
    const { ID: name, Copies = [], Places } = volume;
    if (Copies.length === 0) return [];
    if (Places.some(({ NodeID }) => isLostOn(view, name, NodeID))) {
      return strandedCopies(view, volume);
    }
    const setsOfVolume = sets.filter(({ names }) => names.includes(name));
    const needed = neededOn(view, volume, setsOfVolume);
    return Copies.filter(({ NodeID }) => isReady(view, NodeID) && !needed.includes(NodeID))
      .map(({ NodeID, From }) => ({
        volume: name,
        nodeId: NodeID,
        // A copy names its own node as its source once it matches no data in use.
        isLast: From === NodeID || !placeOn(volume, From),
      }));
  });
}

/**
 * The copies from before a restore, a rollback or a reset, if the present data is lost before its
 * first copy. No failover uses them, but once they are set aside a person can restore them.
 */
function strandedCopies(view: View, volume: Volume): UnwantedCopy[] {
  const hasData = (id: string) => !isLostOn(view, volume.ID, id);
  if (sourcesOf(volume).some(hasData)) return [];
  return volume.Copies!.filter(({ NodeID, From }) => From === NodeID && isReady(view, NodeID))
    .map(({ NodeID }) => ({ volume: volume.ID, nodeId: NodeID, isLast: true }));
}

/**
 * The nodes whose copies of the volume must stay. While a set has fewer complete copies than its
 * plan asks for, all copies stay. After that, only the planned number of the best ones do.
 */
function neededOn(view: View, volume: Volume, sets: readonly CopiedSet[]): string[] {
  const holders = volume.Copies!.map(({ NodeID }) => NodeID);
  // The volume should have copies, but is in no set now. So no copy can be judged as surplus.
  if (isCopied(view, volume) && sets.length === 0) return holders;
  return sets.flatMap((set) => {
    const complete = withCompleteCopy(view, set, holders);
    // The plan's count includes the original data.
    const wanted = set.plan.Count - 1;
    return complete.length < wanted ? holders : complete.slice(0, wanted);
  });
}

/**
 * The nodes with a copy of the whole set. Nodes fit for a failover come first, then newer copies.
 */
function withCompleteCopy(view: View, set: CopiedSet, nodeIds: readonly string[]): string[] {
  const copies = nodeIds.flatMap((id) => {
    // Undefined unless the node has copies of the whole set, all of one moment.
    const at = momentOf(copiesOn(view, set, id));
    return at === undefined ? [] : [{ id, at, isFit: Number(canFailOverTo(view, set, id)) }];
  });
  return copies.sort((a, b) => b.isFit - a.isFit || (a.at > b.at ? -1 : 1)).map(({ id }) => id);
}
