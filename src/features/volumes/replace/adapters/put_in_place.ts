/**
 * The last step of a replacement, and the only one that changes people's data. On disks that had no
 * room for staging, it deletes the differing old files and fetches the rest before the swap.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { EngineVolumes, LocalVolume } from "../../inventory/adapters/engine_volumes.ts";
import type { LocalData } from "../../inventory/adapters/local_data.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { writeNote } from "../../disks/adapters/own_folder.ts";
import type { AsideNote } from "../../set_aside/adapters/entries.ts";
import { type PartResult, withAsideTrees } from "../model/replacement.ts";
import type { AreaPlan } from "./area_plan.ts";
import { compareWithTree, type TreeComparison } from "./compare_with_tree.ts";
import { evacuate, type Evacuated } from "./evacuate.ts";
import type { Receipt } from "./journal.ts";
import { outcomeReceipt } from "./outcomes.ts";
import { makeParents, realPath } from "../../disks/adapters/path_facts.ts";
import type { Replacement } from "./replacement_job.ts";
import type { Staging } from "./staging.ts";
import { moveOut } from "./swap_entries.ts";
import type { Swaps } from "./swaps.ts";
import type { Targets } from "./targets.ts";
import { forgetUntouched } from "./untouched.ts";
import { forgetSent } from "../../set_aside/adapters/sent_notes.ts";
import type { StartHelper } from "../../patch/adapters/agent/helper_process.ts";

interface LastStep {
  readonly node: {
    /** `fleet-volumes`, fleet's folder beside the engine's volumes. */
    readonly ownFolder: string;
    readonly engine: EngineVolumes;
    readonly data: LocalData;
    readonly swaps: Swaps;
    readonly startHelper: StartHelper;
  };
  readonly job: Replacement;
  /** The real paths of the job's data, and the symbolic links that must lead to them. */
  readonly layout: Targets;
  /** The fetched data, with a plan for each area. */
  readonly staging: Staging;
  readonly signal: AbortSignal;
}

/** What becomes of the differing old files on disks without room. */
interface Clearing {
  /** A person has agreed to lose these. */
  readonly overwritten: readonly AreaPlan[];
  /** An undo can ask nobody, so it has copied these to the engine's disk. */
  readonly evacuated: readonly Evacuated[];
}

/** Replaces the data. Returns the `planned` results, with the files new since a checkpoint. */
export async function putInPlace(
  step: LastStep,
  planned: readonly PartResult[],
): Promise<PartResult[]> {
  const { node, job, layout, staging, signal } = step;
  const areas = staging.plans.map((plan) => plan.area);
  // Only the return to a checkpoint has `stamps`, the inodes and ctimes of the files at that time.
  const sinceCheckpoint = job.stamps &&
    await compareWithTree(node.startHelper, areas, job.stamps, signal);

  const withoutRoom = staging.plans.filter((plan) => plan.kept === "nothing");
  const clearing = await prepareClearing(step, withoutRoom);
  const results = planned.map((result) => withNewFiles(result, sinceCheckpoint, clearing));
  if (withoutRoom.length > 0) {
    await deleteOldFiles(step, clearing, results);
    await staging.fetch("cleared", signal);
  }

  // Unchanged files stay in place. A restore (`compares`) finds them by means of the fetched data.
  const unchanged = job.compares
    ? await staging.unchanged(node.startHelper, signal)
    : sinceCheckpoint?.unchanged;
  const areasToSwap = await staging.areasToSwap(signal, unchanged);
  await checkStillUnused(step);
  const undoableNames = job.compares ? presentAndKeptWhole(layout, results) : [];
  const labels = await ensureTargets(step);
  for (const { area } of areasToSwap) makeParents(area.path);
  await job.beforeSwap?.(areasToSwap.flatMap(({ taken }) => taken ?? []), signal);
  // If a move has once sent this data away, a late request of that move must not set the new data
  // aside.
  for (const name of job.names) await forgetSent(node.ownFolder, name);

  await node.swaps.swap(staging.record, areasToSwap, {
    at: job.at,
    names: job.names,
    check: () => checkStillUnused(step),
    links: layout.newLinks,
    spent: job.spent ?? [],
    overwritten: clearing.overwritten.map((plan) => plan.area),
    undoableNames,
    receipts: [...job.receipts ?? [], ...outcomeReceipts(step, results, { isDone: true })],
    noteOf: (name) => oldDataNote(results.find((result) => result.name === name)!, labels),
  });
  return results;
}

/** @throws FleetError conflict if a container uses one of the volumes or folders */
export async function checkUnused(
  localData: LocalData,
  { names, pathsOfOtherApps }: Pick<Replacement, "names" | "pathsOfOtherApps">,
  signal: AbortSignal,
): Promise<void> {
  for (const name of names) {
    const data = await localData.locate(name, signal);
    if (data) await localData.checkUnused(data, signal, pathsOfOtherApps);
  }
  signal.throwIfAborted();
}

/**
 * Fetching can take long. Meanwhile a link may have changed, the job may have been cancelled, and a
 * task started.
 */
async function checkStillUnused({ node, job, layout, signal }: LastStep): Promise<void> {
  await job.checkLinks?.();
  const names = [...job.names, ...Object.values(layout.newLinks)];
  await checkUnused(node.data, { ...job, names }, signal);
}

/** For an undo, copies the old files without room to the engine's disk. Deletes nothing yet. */
async function prepareClearing(
  { node, job, staging, signal }: LastStep,
  withoutRoom: readonly AreaPlan[],
): Promise<Clearing> {
  if (!job.isUndo || withoutRoom.length === 0) return { overwritten: withoutRoom, evacuated: [] };
  const folders = { ownFolder: node.ownFolder, record: staging.record };
  return { overwritten: [], evacuated: await evacuate(folders, withoutRoom, signal) };
}

/** Adds the files that the checkpoint lacks, and the trees to which they were evacuated. */
function withNewFiles(
  result: PartResult,
  sinceCheckpoint: TreeComparison | undefined,
  { evacuated }: Clearing,
): PartResult {
  const added = sinceCheckpoint?.added.get(result.name);
  const trees = evacuated.filter(({ area }) => area.name === result.name).map(({ tree }) => tree);
  return withAsideTrees(added ? { added, ...result } : result, trees);
}

/** Makes room. No journal brings the files back, so the data is marked as half replaced. */
async function deleteOldFiles(
  step: LastStep,
  { overwritten, evacuated }: Clearing,
  results: readonly PartResult[],
): Promise<void> {
  const markHalfReplaced = (): void => {
    for (const { path, value } of outcomeReceipts(step, results, { isDone: false })) {
      writeNote(path, value);
    }
  };
  await checkStillUnused(step);
  // From here on, the node must not tell the leader that the job has changed nothing.
  forgetUntouched(step.node.ownFolder, step.job);
  try {
    markHalfReplaced();
  } catch {
    // On the engine's own disk, only the deletion may give room for the mark. It is repeated below.
  }
  // Without a destination, `moveOut` deletes all files except those in its second argument.
  for (const { area, selection } of overwritten) await moveOut(area, selection.staying);
  for (const { area, saved } of evacuated) {
    // This stands in for a set. Its `size` is not used when `moveOut` deletes.
    const filesWithoutCopy = { size: 0, has: (path: string) => !saved.has(path) };
    await moveOut(area, filesWithoutCopy);
  }
  markHalfReplaced();
}

/** Data that this node lacks is not empty: it may be on a lost node, or on an unmounted disk. */
function presentAndKeptWhole({ targets }: Targets, results: readonly PartResult[]): string[] {
  return targets.filter(({ path }) => exists(path))
    .map(({ name }) => name)
    .filter((name) => results.some((result) => result.name === name && result.kept === "whole"));
}

/** Creates the missing volumes and parent folders. Returns the labels of each volume or folder. */
async function ensureTargets(
  { node, job, layout, signal }: LastStep,
): Promise<Map<string, LocalVolume["labels"]>> {
  const labels = new Map<string, LocalVolume["labels"]>();
  for (const { name, path, parents } of layout.targets) {
    const data = await node.data.locate(name, signal) ??
      await node.engine.ensure(name, job.labelsOf?.(name) ?? {}, signal);
    // The plan has assumed the path of a volume that did not exist yet. `isBound` marks data in a
    // folder that a person has chosen.
    if (!data.isBound && realPath(data.folder) !== path) {
      throw new FleetError("unavailable", `volume ${name} has got another folder: try again`);
    }
    labels.set(name, data.labels);
    makeParents(path, parents);
  }
  return labels;
}

/** The files that record, for each volume or folder, whether its replacement is done. */
function outcomeReceipts(
  { node, job }: LastStep,
  results: readonly PartResult[],
  { isDone }: { readonly isDone: boolean },
): Receipt[] {
  return results.map((result) => outcomeReceipt(node.ownFolder, { at: job.at, result, isDone }));
}

/** Old data that is not whole is marked, so that it is never offered for a restore. */
function oldDataNote(
  result: PartResult,
  labelsByName: ReadonlyMap<string, LocalVolume["labels"]>,
): AsideNote {
  const labels = labelsByName.get(result.name)!;
  return result.kept === "whole" ? { labels } : { labels, kind: "changes" };
}
