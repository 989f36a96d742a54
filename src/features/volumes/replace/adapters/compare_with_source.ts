/**
 * Finds the files that already equal the new data, for a disk without room for a copy of that data.
 * The source of the new data streams an archive into `tar --compare`, so nothing is written.
 */
import { pause } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { takeLines } from "@/src/adapters/host/child_output.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { flush } from "../../disks/adapters/folders.ts";
import { mountOf, readMounts } from "../../disks/adapters/mounts.ts";
import { awaitWrites } from "../../freeze/adapters/write_barrier.ts";
import type { Area } from "./areas.ts";
import { stampReader } from "./compare_with_tree.ts";
import { changedAtMs, type Entry, factsOf, listTree } from "./entries.ts";
import { HashSet } from "./hash_set.ts";
import { isDirectory } from "../../disks/adapters/path_facts.ts";
import type { Source } from "./source.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";

/** Timestamps are coarse. A write after this time certainly changes a file's stamp. */
const SETTLE_MS = 2_000;
/** The shell's exit code for a missing program. */
const NOT_INSTALLED = 127;
/** tar exits with 1 or 2 if files differ or are missing. */
const MAX_TAR_EXIT_CODE = 2;
/** A line of tar with only a quoted file name. */
const NAME_LINE = /^"((?:[^"\\]|\\.)*)"\/?$/;
/** Complaints of tar to ignore. The listings have these facts more exactly than an archive. */
const HARMLESS = /: (Mod time|Mode|Uid|Gid) differs$|^tar: Removing leading/;
const ESCAPES: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

export interface SourceComparison {
  /** Whether the area has this entry of the new data already. */
  readonly isSame: (entry: Entry) => boolean;
  /** The stamps of the area's files before the comparison. */
  readonly stamps: HashSet;
}

/**
 * Without `readsContents`, the result is an estimate from sizes, times, modes and owners. With it,
 * all new data is read and compared. That finds damaged files, and shows that the source is whole
 * before any old file is deleted.
 */
export async function compareWithSource(
  area: Area,
  source: Source,
  readsContents: boolean,
  signal: AbortSignal,
): Promise<SourceComparison> {
  // The "facts" of a file are its path, type, size, time, mode and owner.
  const facts = new HashSet();
  const stamps = new HashSet();
  const stampOf = stampReader();
  let lastChangeMs = 0;
  // `holes` are paths that the replacement leaves alone. `isLive` lets files vanish meanwhile.
  await listTree(area.path, { holes: area.holes, isLive: true, signal }, (entry) => {
    if (entry.type !== "file" || entry.path === "") return;
    facts.add(factsOf(entry));
    stamps.add(stampOf(area.path, entry));
    lastChangeMs = Math.max(lastChangeMs, changedAtMs(entry));
  });
  const hasSameFacts = (entry: Entry): boolean => facts.has(factsOf(entry));
  if (!readsContents) return { stamps, isSame: hasSameFacts };

  if (!isDirectory(area.path) || facts.size === 0) {
    // There is nothing to compare with, but the source must still prove to be readable.
    await source.archive(area.from, new WritableStream(), signal);
    return { stamps, isSame: () => false };
  }
  if (Date.now() - lastChangeMs < SETTLE_MS) await pause(SETTLE_MS, signal);
  const unfinished = await awaitWrites([area.path], signal, { rereadsTmpfs: true });
  // After a flush, the next write to a mapped page changes the file's stamp.
  await flush(area.path);
  const equal = await pathsWithEqualContents(area, source, signal);
  const isSame = (entry: Entry): boolean =>
    hasSameFacts(entry) && equal.has(entry.path) &&
    !unfinished.has(bytePath(area.path) + entry.path);
  return { stamps, isSame };
}

/** Whether no program has changed or removed one of the files `staying` since the comparison. */
export async function areStillUnchanged(
  area: Area,
  source: Source,
  { staying, stamps }: { readonly staying: HashSet; readonly stamps: HashSet },
  signal: AbortSignal,
): Promise<boolean> {
  if (staying.size === 0) return true;
  await flush(area.path);
  // A write to a mapped file of a tmpfs changes no stamp, so the files there are read again.
  const isOnTmpfs = mountOf(readMounts(), area.path).type === "tmpfs";
  const equal = isOnTmpfs ? await pathsWithEqualContents(area, source, signal) : staying;
  const stampOf = stampReader();
  let unchangedCount = 0;
  await listTree(area.path, { holes: area.holes, signal }, (entry) => {
    if (!staying.has(entry.path) || !equal.has(entry.path)) return;
    if (stamps.has(stampOf(area.path, entry))) unchangedCount++;
  });
  return unchangedCount === staying.size;
}

/** The paths below the area of the files in which `tar --compare` finds no difference. */
async function pathsWithEqualContents(
  area: Area,
  source: Source,
  caller: AbortSignal,
): Promise<HashSet> {
  const failed = new AbortController();
  const signal = AbortSignal.any([caller, failed.signal]);
  const tar = new MeasuredCommand("sh", {
    // The shell joins both outputs, so that each complaint follows the name of its file.
    args: ["-c", 'exec tar "$@" 2>&1', "sh", ...compareOptions(source.archiveDepth(area.from))],
    cwd: area.path,
    env: { LC_ALL: "C" },
    stdin: "piped",
    stdout: "piped",
    signal,
  }).spawn();
  const abort = (error: unknown) => failed.abort(error);
  const written = source.archive(area.from, tar.stdin, signal).catch(abort);

  // tar prints each name and then its complaints. A file is equal if the next name follows at once.
  const equal = new HashSet();
  // The file that tar has named last, as long as no complaint has followed.
  let candidate: string | undefined;
  const compared = takeLines("tar", tar, caller, (line) => {
    const name = NAME_LINE.exec(line)?.[1];
    if (name !== undefined && candidate !== undefined) equal.add(candidate);
    if (HARMLESS.test(line)) return;
    // A complaint has no `name`, and so rules the candidate out.
    candidate = name && `/${unquoted(name)}`;
  }).catch(abort);

  const [status] = await Promise.all([tar.status, written, compared]);
  // Without tar, the writer fails too, and its error would hide the reason.
  if (status.code !== NOT_INSTALLED) signal.throwIfAborted();
  if (status.code > MAX_TAR_EXIT_CODE) {
    throw new FleetError("unavailable", `tar could not compare ${area.path}: install GNU tar`);
  }
  if (candidate !== undefined) equal.add(candidate);
  return equal;
}

/** @param surplusFolders how many leading folders of the archive's names lie above the area */
const compareOptions = (surplusFolders: number): string[] => [
  "--compare",
  "-vif",
  "-",
  "--quoting-style=c",
  "--numeric-owner",
  "--show-transformed-names",
  `--strip-components=${surplusFolders}`,
];

/** Decodes the escapes of C, such as `\n` and `\303`. */
function unquoted(name: string): string {
  return name.replace(/\\([0-7]{3}|.)/g, (_, code: string) => {
    if (code.length === 3) return String.fromCharCode(parseInt(code, 8));
    return ESCAPES[code] ?? code;
  });
}
