/**
 * Stages the new data of one replacement in work folders. After a restart, the agent stages anew.
 */
import { dirname } from "node:path";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { DISK_FULL, exists } from "../../disks/adapters/folders.ts";
import type { Area } from "./areas.ts";
import { foldersOf } from "./entries.ts";
import type { HashSet } from "./hash_set.ts";
import { addWork } from "./swap_records.ts";
import { type AreaPlan, titlesOf } from "./area_plan.ts";
import { newWorkPath, workParentFor } from "../../disks/adapters/work_folders.ts";
import { writeAndFlush } from "../../disks/adapters/written_disks.ts";
import { bytePath, isWithin, textPath } from "../../disks/adapters/byte_paths.ts";
import { FetchedComparison } from "./compare_with_fetched.ts";
import { isAbsent } from "./selection.ts";
import type { Source } from "./source.ts";
import type { AreaToSwap } from "./new_journal.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";

/**
 * The phases in which data can be fetched, earliest first: while the app is `running`, once it has
 * `stopped`, and once the disk is `cleared` of old files.
 */
const PHASES = ["running", "stopped", "cleared"] as const;
export type FetchPhase = typeof PHASES[number];

/** The areas of a zone are fetched together, which keeps the hard links between them. */
interface Zone {
  readonly plans: readonly AreaPlan[];
  /** The zone's work folder. */
  readonly work: string;
  /** The first phase in which the zone may be fetched. */
  readonly earliest: FetchPhase;
  isFetched: boolean;
}

/** For each area, the present files that equal the new ones. */
type UnchangedFiles = ReadonlyMap<Area, HashSet>;

export class Staging {
  /** The folder in `fleet-volumes/replacing` that lists the work folders. */
  readonly record: string;
  /**
   * One plan for each area. Its `selection` says what to fetch, and `kept` how much old data is set
   * aside. `isMoved` means that the source's own tree is renamed into place, and nothing is copied.
   */
  readonly plans: readonly AreaPlan[];
  readonly source: Source;
  readonly #zones: readonly Zone[];
  readonly #comparison = new FetchedComparison();

  constructor(
    record: string,
    plans: readonly AreaPlan[],
    source: Source,
    projects: readonly string[],
  ) {
    this.record = record;
    this.plans = plans;
    this.source = source;
    const ownFolder = dirname(dirname(record));
    const byZone = Map.groupBy(plans, (plan) => plan.area.zone);
    this.#zones = [...byZone.values()].map((zonePlans) =>
      newZone(ownFolder, zonePlans, plans, projects)
    );
  }

  /** False if somebody has deleted fetched data. */
  get isIntact(): boolean {
    return this.#zones.every((zone) => !zone.isFetched || exists(zone.work));
  }

  /** Fetches the zones that this phase allows. @throws FleetError invalid if a disk fills up */
  async fetch(phase: FetchPhase, signal: AbortSignal): Promise<void> {
    for (const zone of this.#zones) {
      if (zone.isFetched || PHASES.indexOf(zone.earliest) > PHASES.indexOf(phase)) continue;
      await this.#fetchZone(zone, signal);
      zone.isFetched = true;
    }
  }

  async #fetchZone(zone: Zone, signal: AbortSignal): Promise<void> {
    const paths = zone.plans
      .filter((plan) => !plan.isMoved)
      .flatMap(({ area, selection }) => selection.wanted.map((path) => bytePath(area.from) + path));
    const tree = `${zone.work}/new`;
    try {
      addWork(this.record, zone.work);
      await Deno.mkdir(tree);
      if (paths.length === 0) return;
      await writeAndFlush([zone.work], () => this.source.write(paths, tree, signal));
    } catch (error) {
      if (!messageOf(error).toLowerCase().includes(DISK_FULL.toLowerCase())) throw error;
      throw new FleetError(
        "invalid",
        `the disk of ${titlesOf(zone.plans)} is full: make room on it`,
      );
    }
  }

  /** Does the reading for {@link unchanged} while the app runs, which shortens its pause. */
  async compareAhead(startHelper: StartHelper, signal: AbortSignal): Promise<void> {
    await this.#comparison.readAhead(startHelper, [...this.#wholeAreas().values()], signal);
  }

  /** Compares the present files with the fetched ones. */
  async unchanged(startHelper: StartHelper, signal: AbortSignal): Promise<UnchangedFiles> {
    const areas = this.#wholeAreas();
    const same = await this.#comparison.unchanged(startHelper, [...areas.values()], signal);
    return new Map(areas.keys().map((area, i) => [area, same[i]!]));
  }

  /** Maps each area that was fetched whole to the same area with the fetched tree as its `from`. */
  #wholeAreas(): Map<Area, Area> {
    const areas = new Map<Area, Area>();
    for (const zone of this.#zones.filter((zone) => zone.isFetched)) {
      for (const plan of zone.plans.filter((plan) => plan.kept === "whole")) {
        areas.set(plan.area, { ...plan.area, from: newTreeOf(plan, zone.work) });
      }
    }
    return areas;
  }

  /**
   * Describes the staged data for the swap, which renames the old files out and the new ones in.
   * @param unchanged the files that can stay in place although their area was fetched whole
   * @throws FleetError unavailable unless all chosen data has arrived
   */
  async areasToSwap(signal: AbortSignal, unchanged?: UnchangedFiles): Promise<AreaToSwap[]> {
    const areas: AreaToSwap[] = [];
    for (const [index, plan] of this.plans.entries()) {
      const { area, selection } = plan;
      const { work } = this.#zones.find((zone) => zone.plans.includes(plan))!;
      const tree = newTreeOf(plan, work);
      checkArrived(plan, tree);
      // The area's folders after the swap: those that were fetched, and those of which some files
      // stay (`partial`). Undefined if the source has nothing for the area.
      const after = isAbsent(selection)
        ? undefined
        : { ...await foldersOf(tree, { holes: area.holes, signal }), ...selection.partial };
      // The swap takes the new files from `staged`. It first renames a tree `taken` to that path.
      const trees = plan.isMoved
        ? { taken: tree, staged: `${work}/taken-${index}` }
        : { staged: tree };
      // Only an area that was fetched whole has copies of its unchanged files.
      const withCopies = plan.kept === "whole" ? unchanged?.get(area) : undefined;
      areas.push({
        area,
        work,
        after,
        staying: withCopies ?? selection.staying,
        hasCopies: withCopies !== undefined && withCopies.size > 0,
        ...trees,
      });
    }
    return areas;
  }
}

/** Chooses a zone's work folder, outside the data if possible, and the first phase to fetch it. */
function newZone(
  ownFolder: string,
  plans: readonly AreaPlan[],
  allPlans: readonly AreaPlan[],
  projects: readonly string[],
): Zone {
  const dataPaths = allPlans.map((plan) => plan.area.path);
  const isInsideData = (parent: string) => dataPaths.some((path) => isWithin(parent, path));
  const parents = plans.map((plan) =>
    workParentFor(ownFolder, plan.area.path, dataPaths, projects)
  );
  const parent = parents.find((parent) => !isInsideData(parent)) ?? parents.at(-1)!;
  // A plan keeps `nothing` if its old files must be deleted to make room on the disk.
  const isFull = allPlans.some((plan) => plan.disk === plans[0]!.disk && plan.kept === "nothing");
  const earliest = earliestPhase(isFull, isInsideData(parent));
  return { plans, work: newWorkPath(parent), earliest, isFetched: false };
}

function earliestPhase(isDiskFull: boolean, isWorkInsideData: boolean): FetchPhase {
  if (isDiskFull) return "cleared";
  // A running container could change a work folder inside its data.
  return isWorkInsideData ? "stopped" : "running";
}

/** The tree with an area's new data: the source's own tree, or its copy in the work folder. */
const newTreeOf = (plan: AreaPlan, work: string): string =>
  plan.isMoved ? plan.area.from : `${work}/new${plan.area.from}`;

/** @throws FleetError unavailable if `tree` lacks a chosen path, or its own path has a link */
function checkArrived(plan: AreaPlan, tree: string): void {
  const isMissing = (path: string): boolean => {
    const text = textPath(path);
    // A name that is not UTF-8 cannot be looked up.
    return !text.includes("\ufffd") && !exists(tree + text);
  };
  // Links in the source must not lead out of the fetched files.
  const leadsElsewhere = (): boolean => exists(tree) && Deno.realPathSync(tree) !== tree;
  if (plan.selection.wanted.some(isMissing) || leadsElsewhere()) {
    throw new FleetError(
      "unavailable",
      `the new data of ${plan.area.path} has not arrived whole: try again`,
    );
  }
}
