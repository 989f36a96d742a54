/** Puts checkpoints back in the place of the present data, which undoes an update. */
import type { NodeVolumes } from "../../node_volumes/node_volumes.adapters.ts";
import { below } from "../../disks/adapters/byte_paths.ts";
import { exists, removeTree } from "../../disks/adapters/folders.ts";
import { refuseHostWrites } from "../../replace/adapters/host_writers.ts";
import { HashSet } from "../../replace/adapters/hash_set.ts";
import { earlierResult } from "../../replace/adapters/outcomes.ts";
import { realPath } from "../../disks/adapters/path_facts.ts";
import type { Origin } from "../../replace/adapters/source.ts";
import { treeSource } from "../../replace/adapters/tree_source.ts";
import {
  type PartResult,
  type ReplaceRequest,
  type ReplaceStep,
  withAsideTrees,
} from "../../replace/model/replacement.ts";
import { piecesOf } from "../../set_aside/adapters/entries.ts";
import {
  ballastsOf,
  checkpointDeleted,
  type Entry,
  entryIn,
  folderOf,
  isRestored,
  isWhole,
  receiptOf,
  stampsFileOf,
} from "./checkpoint_entries.ts";

export type RestoreRequest = Omit<ReplaceRequest, "source">;

/** The data whose checkpoints are not back in place yet. */
interface Unrestored {
  /** All of that data, also the data inside other data. */
  readonly names: string[];
  /** By name. Data inside other data has no entry of its own. */
  readonly entries: Map<string, Entry>;
}

/**
 * Takes one step of the replacement, and returns a result for each part of the request. `plan`,
 * `stage` and `complete` prepare, `replace` changes the data, and `drop` cleans up after the job.
 */
export async function restoreStep(
  volumes: NodeVolumes,
  step: ReplaceStep,
  request: RestoreRequest,
  signal: AbortSignal,
): Promise<PartResult[]> {
  const { replacer } = volumes.received;
  // Recovers from interrupted swaps, and returns fleet's own folder on this node.
  const ownFolder = await replacer.swaps.ownFolderAfterRecovery(signal);
  const requested = request.parts.map((part) => part.name);
  if (step === "drop") {
    await replacer.drop({ ...request, names: requested });
    return [];
  }
  // Throws while a swap of this data is unfinished. A swap moves the checkpoints out of their
  // entries, and the search below would take them for deleted.
  replacer.swaps.checkWhole(requested);
  // All parts have the checkpoint's time as their version. `request.at` is the start of this job.
  const checkpointTime = request.parts[0]?.version ?? "";
  const unrestored = findUnrestoredParts(ownFolder, request.parts, checkpointTime);
  const results = await replaceByCheckpoints(volumes, { step, request, unrestored }, signal);
  return requested.map((name) => {
    // A part without a new result was restored by an earlier attempt of this job.
    const result = results.find((result) => result.name === name) ??
      earlierResult(ownFolder, name, request.at);
    return withOldData(ownFolder, result, request);
  });
}

/** A checkpoint knows a folder that has moved by its old path. The result has the present names. */
function findUnrestoredParts(
  ownFolder: string,
  parts: RestoreRequest["parts"],
  checkpointTime: string,
): Unrestored {
  const presentNames = new Map(parts.map(({ name, savedAs = name }) => [savedAs, name]));
  const { names, entries } = findUnrestored(ownFolder, [...presentNames.keys()], checkpointTime);
  return {
    names: names.map((saved) => presentNames.get(saved)!),
    entries: new Map([...entries].map(([saved, entry]) => [presentNames.get(saved)!, entry])),
  };
}

/**
 * Finds the requested data that is still to be restored, with its checkpoints.
 * @param checkpointTime the time that identifies the checkpoints
 * @throws FleetError not-found if a checkpoint is missing or incomplete
 */
export function findUnrestored(
  ownFolder: string,
  requested: readonly string[],
  checkpointTime: string,
): Unrestored {
  const found = new Map<string, Entry>();
  for (const name of requested) {
    const entry = entryIn(folderOf(ownFolder, name, checkpointTime));
    if (entry) found.set(name, entry);
  }
  const names: string[] = [];
  for (const name of requested) {
    const entry = found.get(name) ?? entryAround(name, found);
    if (entry && isRestored(entry)) continue;
    if (!entry || !isWhole(entry)) throw checkpointDeleted(name);
    names.push(name);
  }
  return { names, entries: new Map([...found].filter(([name]) => names.includes(name))) };
}

/** The entry of the data that contains `name`. */
function entryAround(name: string, entries: ReadonlyMap<string, Entry>): Entry | undefined {
  for (const [outer, entry] of entries) {
    // In a note without `inner`, a folder counts as inside if its path is.
    const containsName = entry.note.inner?.includes(name) ?? below(outer, name);
    if (containsName) return entry;
  }
  return undefined;
}

interface Step {
  readonly step: ReplaceStep;
  readonly request: RestoreRequest;
  readonly unrestored: Unrestored;
}

/** Runs the step in the node's `Replacer`, with the copies of the unrestored data as its source. */
async function replaceByCheckpoints(
  volumes: NodeVolumes,
  { step, request, unrestored }: Step,
  signal: AbortSignal,
): Promise<PartResult[]> {
  const entries = [...unrestored.entries.values()];
  // Ballast files were written only to hold room for this work. They are deleted only after the
  // app has stopped, because the running app could fill that room again.
  const isAppStopped = step === "complete" || step === "replace";
  if (isAppStopped) {
    for (const file of entries.flatMap(ballastsOf)) await removeTree(file);
  }
  // For each name, the folder that the files come from, which is the checkpoint's copy.
  const origins = new Map<string, Origin>();
  for (const [name, entry] of unrestored.entries) {
    origins.set(name, { from: realPath(entry.note.tree) });
  }
  return await volumes.received.replace(step, {
    // The replacement leaves these paths as they are.
    spared: await newFilesOfHost(volumes, origins, signal),
    stamps: await Promise.all(entries.map(readStamps)),
    ...request,
    names: unrestored.names,
    // The labels that the engine's volume had at the checkpoint.
    labelsOf: (name) => unrestored.entries.get(name)?.note.labels,
    // `isMovable` lets the replacement use up the copies. `lacks` makes the error for a lost copy.
    source: () => treeSource({ origins, isMovable: true, lacks: checkpointDeleted }),
    // These files are written once the data is in place, so that a retry skips it.
    receipts: entries.map((entry) => ({ path: receiptOf(entry), value: request.at })),
  }, signal);
}

/**
 * The files that a program of the host is writing, and that the checkpoints lack. They are not the
 * app's, so they stay in place.
 * @throws FleetError if such a program is writing a file that a checkpoint would replace
 */
async function newFilesOfHost(
  volumes: NodeVolumes,
  origins: ReadonlyMap<string, Origin>,
  signal: AbortSignal,
): Promise<string[]> {
  const writes = await volumes.hostWrites([...origins.keys()], signal);
  // `write.name` is the volume or folder, and `write.inner` is the file's path inside it.
  const inCheckpoints = writes.filter((write) => {
    // A name that is not UTF-8 cannot be looked up, so the checkpoint may have it.
    if (write.inner.includes("\ufffd")) return true;
    return exists(origins.get(write.name)!.from + write.inner);
  });
  refuseHostWrites(inCheckpoints);
  return [...new Set(writes.map((write) => write.path))].sort();
}

/** Reads the inodes and ctimes by which the unchanged files are recognised. */
async function readStamps(entry: Entry): Promise<HashSet> {
  try {
    return new HashSet(await Deno.readFile(stampsFileOf(entry)));
  } catch {
    // The file can be missing, and a power cut can have cut it short.
    return new HashSet();
  }
}

/**
 * Adds to a result where the replaced files are now. The node keeps them in an entry of their own,
 * named after the job's start. The result's `kept` says how much of them it has kept: the `whole`
 * data, only the `changes` since the checkpoint, or `nothing`.
 */
function withOldData(ownFolder: string, result: PartResult, request: RestoreRequest): PartResult {
  // `nothing` means that the data's own disk has no room. The automatic undo of a failed update
  // still keeps the changed files then, on the engine's disk.
  const kept = request.isUndo && result.kept === "nothing" ? "changes" : result.kept;
  const oldDataEntry = folderOf(ownFolder, result.name, request.at);
  // An entry's files can be spread over several folders, its "pieces". The result names these
  // folders, so that a person can find the files that were made since the checkpoint.
  const oldDataFolders = Object.values(piecesOf(oldDataEntry)).filter(exists);
  return withAsideTrees({ ...result, kept }, oldDataFolders);
}
