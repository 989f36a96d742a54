/** Writes paths of a snapshot to this node's disk. */
import { dirname } from "node:path";
import { type BytePath, isBelow } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { literal } from "@/src/features/volumes/disks/adapters/walk.ts";
import { readSnapshot } from "../../checks/adapters/restorable.ts";
import { byteArgument } from "../../repository/adapters/byte_arguments.ts";
import type { ExactBytes } from "../../repository/adapters/exact_bytes.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { mendBytes } from "./mend_bytes.ts";
import { type SparseFiles, writeSparseFiles } from "./sparse_files.ts";

/**
 * The most characters of patterns for one run of restic. The kernel allows about twice as many. The
 * limit is high, because hard links between the files of two runs are lost.
 */
const MAX_PATTERN_CHARS = 1_000_000;
/** What each pattern adds to a command line, apart from its path. */
const CHARS_PER_OPTION = 20;
/** A byte that is not UTF-8 takes this many characters on its way through the shell. */
const CHARS_PER_ESCAPE = 5;

interface Wanted {
  readonly snapshot: string;
  readonly paths: readonly BytePath[];
  /** Those of the whole snapshot. */
  readonly sparseFiles?: SparseFiles;
  /** Those of the whole snapshot. */
  readonly exactBytes: ExactBytes;
}

/** Restores each path, with all below it, to `target` + path. */
export async function restorePaths(
  restic: Restic,
  { snapshot, paths, sparseFiles = new Map(), exactBytes }: Wanted,
  target: string,
  signal: AbortSignal,
): Promise<void> {
  const flags = await restic.restoreFlags(signal);
  const restore = (patterns: readonly BytePath[]) => {
    const includes = patterns.map((pattern) => `--include=${byteArgument(pattern)}`);
    const options = ["--target", target, ...flags, ...includes];
    return readSnapshot(restic, ["restore", snapshot, ...options], { signal });
  };
  const wanted = new Set(paths);
  const isWanted = (path: BytePath) => wanted.has(path) || isBelow(path, wanted);
  const ownFiles = flags.includes("--sparse")
    ? []
    : [...sparseFiles].filter(([path]) => isWanted(path));
  // These files come first, so that they inherit no access lists from their folders.
  if (ownFiles.length > 0) {
    await writeSparseFiles(restic, { snapshot, target }, new Map(ownFiles), signal);
  }
  const exceptions = ownFiles.map(([path]) => `!${literal(path)}`);
  for (const batch of batches(paths.map(literal))) await restore([...batch, ...exceptions]);

  // restic gives a folder its owner and mode only if it restores the folder or an entry of it.
  const folders = new Set(ownFiles.map(([path]) => literal(dirname(path))));
  // A later pattern wins, so the inner folders must follow the outer ones.
  const bareFolders = [...folders].sort().flatMap((folder) => [folder, `!${folder}/*`]);
  if (bareFolders.length > 0) await restore(bareFolders);

  await mendBytes(target, exactBytes, signal);
}

/** Splits patterns into groups that fit one command line. */
function* batches(patterns: readonly BytePath[]): Iterable<BytePath[]> {
  let batch: BytePath[] = [];
  let chars = 0;
  for (const pattern of patterns) {
    batch.push(pattern);
    const charsPerByte = byteArgument(pattern).isWellFormed() ? 1 : CHARS_PER_ESCAPE;
    chars += charsPerByte * pattern.length + CHARS_PER_OPTION;
    if (chars < MAX_PATTERN_CHARS) continue;
    yield batch;
    batch = [];
    chars = 0;
  }
  if (batch.length > 0) yield batch;
}
