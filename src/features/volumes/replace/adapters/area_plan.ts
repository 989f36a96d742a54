/** The plan of a replacement: what to fetch for each area, and how much of its old data is kept. */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { PartResult, Spared } from "../model/replacement.ts";
import type { Area } from "./areas.ts";
import type { HashSet } from "./hash_set.ts";
import type { Selection } from "./selection.ts";
import type { Source } from "./source.ts";
import { roomText } from "../../disks/room_text.model.ts";

/**
 * `kept` says how much of the area's old data is set aside: the `whole` data, only the files that
 * the replacement `changes`, or `nothing`.
 */
export interface AreaPlan extends Pick<PartResult, "kept" | "room"> {
  readonly area: Area;
  /** Identifies the disk. Areas on the same disk share its free room. */
  readonly disk: string;
  /** Set if the source's own tree is renamed into place, so that nothing is copied. */
  readonly isMoved: boolean;
  /** The size of all the area's new data. */
  readonly bytes: number;
  /** The bytes for the folders that will hold the old files. */
  readonly overhead: number;
  /** The files of the new data that must be fetched. */
  readonly selection: Selection;
  /** Set if unchanged files stay in place: the inodes and ctimes from before the comparison. */
  readonly stamps?: HashSet | undefined;
}

/** An area that stays as it is, although it may differ from the source. */
export type SparedArea = Spared & Pick<Area, "name">;

export interface Plan {
  /** In the order of the areas. */
  readonly plans: readonly AreaPlan[];
  readonly spared: readonly SparedArea[];
}

export interface PlanOptions {
  /** `fleet-volumes`, fleet's folder beside the engine's volumes. */
  readonly ownFolder: string;
  /** Where the new data comes from: a backup, or trees on this node. */
  readonly source: Source;
  /** Whether to prove that files are unchanged by reading them. A dry run only estimates that. */
  readonly readsContents: boolean;
  /** A person's consent to delete old files for which a disk has no room. */
  readonly mayOverwrite: boolean;
  readonly signal: AbortSignal;
}

/** The volumes and folders of some plans, for a message. */
export const titlesOf = (plans: readonly AreaPlan[]): string =>
  [...new Set(plans.map((plan) => dataTitle(plan.area.name)))].sort().join(", ");

/** The refusal for a plan that can keep none of its old files. */
export function noRoomForOldFiles(plan: AreaPlan, wayOut: string): FleetError {
  return new FleetError(
    "invalid",
    `keeping the present files of ${titlesOf([plan])} aside ${roomText(plan.room!)}: ${wayOut}`,
  );
}
