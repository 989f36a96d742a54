/**
 * Reads single files and folders of restic's snapshots. restic reads only the folders on the way,
 * so the time does not grow with the rest of the snapshot.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { readTar, type TarItem, toTarPath, writeTar } from "@/src/base/tar_stream.ts";
import { findSparseFiles, type SparseFiles } from "../../restore/adapters/sparse_files.ts";
import { advanced } from "@/src/adapters/host/progress.ts";
import { Recent } from "@/src/adapters/host/recent.ts";
import { cleanPath, dataTitle } from "@/src/model/data/task_data.ts";
import {
  type BytePath,
  bytePath,
  isWithin,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { entryOf, type Line } from "../../restore/adapters/listed_entry.ts";
import { readSnapshot } from "../../checks/adapters/restorable.ts";
import { byteArgument } from "../../repository/adapters/byte_arguments.ts";
import { exactBytesOf } from "../../repository/adapters/exact_bytes.ts";
import { exactTarget } from "../../restore/adapters/mend_bytes.ts";
import { partIdsOf, partsOf } from "../../repository/adapters/read_tags.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { type Listed, listSnapshots } from "../../repository/adapters/snapshot_list.ts";
import { PART, RECORD } from "../../repository/adapters/tag_names.ts";
import { type FileFacts, fitsPattern, MAX_LISTED, SQLITE_ENDINGS } from "../backup_files.model.ts";
import { eachEntry, readableName, savedSpelling } from "./saved_names.ts";

const TYPES: Readonly<Record<string, FileFacts["Type"]>> = {
  dir: "folder",
  file: "file",
  symlink: "link",
};

export interface SavedPath {
  readonly snapshot: string;
  readonly name: string;
  readonly inner: string;
}

interface Listing {
  readonly Entry: FileFacts | undefined;
  readonly Entries: FileFacts[];
  readonly Total: number;
}

/** Where a snapshot has a volume or folder: its real path on the node at that time. */
function rootIn(snapshot: Listed, name: string): string | undefined {
  const path = partsOf(snapshot).find((part) => part.name === name)?.path;
  // The path comes from the repository, and must not lead out of the restored files.
  return path !== undefined && path === cleanPath(path) ? path : undefined;
}

interface SavedData {
  /** Where the snapshot has the volume or folder. */
  readonly root: string;
  readonly tags: Listed["tags"];
}

/** A snapshot's id is the hash of its file, so its tags stay true. */
const recentData = new Recent<SavedData>({ keepMs: 30_000, maxValues: 16 });

/** @throws FleetError not-found */
export function savedData(
  restic: Restic,
  saved: SavedPath,
  signal: AbortSignal,
): Promise<SavedData> {
  const key = `${saved.snapshot} ${saved.name}`;
  return recentData.getOrRead(key, () => readData(restic, saved, signal));
}

async function readData(
  restic: Restic,
  { snapshot, name }: SavedPath,
  signal: AbortSignal,
): Promise<SavedData> {
  const [listed] = await listSnapshots(restic, { args: [snapshot], withExactBytes: true, signal });
  const root = listed && rootIn(listed, name);
  if (listed && root !== undefined) return { root, tags: listed.tags };
  throw new FleetError("not-found", `snapshot ${snapshot} has no ${dataTitle(name)}`);
}

/** A file's path, and those of the files that SQLite would keep beside it. */
export const withSqliteFiles = (path: string): string[] => [
  path,
  ...SQLITE_ENDINGS.map((ending) => path + ending),
];

function factsOf(path: BytePath, line: Line): FileFacts {
  const { size, mode, uid, gid } = entryOf(line);
  const Type = TYPES[line.type] ?? "other";
  const Name = readableName(basename(path));
  const facts = { Name, Type, Time: line.mtime, Mode: mode, Uid: uid, Gid: gid };
  return Type === "file" ? { ...facts, Size: size } : facts;
}

async function listAt(
  restic: Restic,
  { snapshot, top, pattern = "*" }: {
    snapshot: string;
    top: BytePath;
    pattern?: string | undefined;
  },
  signal: AbortSignal,
): Promise<Listing> {
  const named = withSqliteFiles(top);
  const beside = new Map<string, FileFacts>();
  const Entries: FileFacts[] = [];
  let Total = 0;
  await eachEntry(restic, { snapshot, paths: named }, signal, (path, line) => {
    if (named.includes(path)) beside.set(path, factsOf(path, line));
    if (dirname(path) !== top || !fitsPattern(readableName(basename(path)), pattern)) return;
    Total++;
    if (Entries.length < MAX_LISTED) Entries.push(factsOf(path, line));
  });
  const Entry = beside.get(top);
  if (!Entry || Entry.Type === "folder") return { Entry, Entries, Total };
  const files = [...beside.values()].filter((file) => file === Entry || file.Type === "file");
  return { Entry, Entries: files, Total: files.length };
}

/** Lists a path as it was typed, or else in the snapshot's spelling. `top` is the listed path. */
async function listTyped(
  restic: Restic,
  typed: { snapshot: string; root: string; inner: string; pattern?: string | undefined },
  signal: AbortSignal,
): Promise<Listing & { readonly top: BytePath }> {
  const exact = bytePath(typed.root + typed.inner);
  const listing = await listAt(restic, { ...typed, top: exact }, signal);
  const top = listing.Entry ? exact : await savedSpelling(restic, typed, signal);
  if (top === exact) return { ...listing, top };
  return { ...await listAt(restic, { ...typed, top }, signal), top };
}

/** Lists a folder, or describes a file together with SQLite's files of it. */
export async function listSaved(
  restic: Restic,
  saved: SavedPath & { readonly pattern?: string | undefined },
  signal: AbortSignal,
): Promise<Listing> {
  const { root } = await savedData(restic, saved, signal);
  const { top: _, ...listing } = await listTyped(restic, { ...saved, root }, signal);
  // The files beside a volume or folder belong to other data.
  const isLoneFile = saved.inner === "" && listing.Entry && listing.Entry.Type !== "folder";
  return isLoneFile
    ? { ...listing, Entries: [listing.Entry!], Total: 1 }
    : withTypedName(listing, saved.inner);
}

/** Spells a file and its logs as the request does, so that their names lead to the same entries. */
function withTypedName(listing: Listing, inner: string): Listing {
  const { Entry, Entries } = listing;
  if (!Entry || Entry.Type === "folder") return listing;
  const renamed = (file: FileFacts) => (
    { ...file, Name: basename(inner) + file.Name.slice(Entry.Name.length) }
  );
  return { ...listing, Entry: renamed(Entry), Entries: Entries.map(renamed) };
}

/** The room that these paths of a snapshot take on a disk, with all below them. */
export async function savedRoom(
  restic: Restic,
  snapshot: string,
  paths: readonly BytePath[],
  signal: AbortSignal,
): Promise<{ bytes: number; sparseFiles: SparseFiles }> {
  let bytes = 0;
  let largestBytes = 0;
  const onLine = (text: string): void => {
    const line = maybeJson(text) as Line | undefined;
    if (line?.path === undefined) return;
    bytes += entryOf(line).bytes;
    largestBytes = Math.max(largestBytes, line.size ?? 0);
  };
  const args = ["ls", "--no-lock", "--json", "--recursive", snapshot, ...paths.map(byteArgument)];
  await restic.command(args, { signal, onLine });
  const sparseFiles = await findSparseFiles(restic, { snapshot, largestBytes }, signal);
  for (const [path, { holeBytes }] of sparseFiles) {
    if (paths.some((wanted) => isWithin(path, wanted))) bytes -= holeBytes;
  }
  return { bytes, sparseFiles };
}

export interface Search extends Omit<SavedPath, "snapshot"> {
  /** The short ids of stacks' backups. */
  readonly backups: readonly string[];
  /** Tells replicas apart that have data with the same name. */
  readonly slots: readonly string[];
}

export interface SearchedSnapshot {
  readonly backup: string;
  readonly id: string;
  /** Where the snapshot has the volume or folder. */
  readonly root: string;
}

/** The snapshots that have the volume or folder, in the order of their backups. */
export async function snapshotsToSearch(
  restic: Restic,
  { backups, name, slots }: Search,
  signal: AbortSignal,
): Promise<SearchedSnapshot[]> {
  const all = await listSnapshots(restic, { tags: [RECORD, PART], signal });
  const withId = (id: string) => all.find((snapshot) => snapshot.id.startsWith(id));
  const isOfSlots = (snapshot: Listed) =>
    partsOf(snapshot).some((part) =>
      part.name === name && part.slots.some((slot) => slots.includes(slot))
    );
  return backups.flatMap((backup) => {
    const withName = partIdsOf(withId(backup)?.tags).flatMap((id) => withId(id) ?? [])
      .filter((snapshot) => rootIn(snapshot, name) !== undefined);
    const ofSlots = withName.filter(isOfSlots);
    return (ofSlots.length > 0 ? ofSlots : withName)
      .map((snapshot) => ({ backup, id: snapshot.id, root: rootIn(snapshot, name)! }));
  });
}

/** The first of the backups that has the path. */
export async function firstWithPath(
  restic: Restic,
  search: Search,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const { backup, id: snapshot, root } of await snapshotsToSearch(restic, search, signal)) {
    const { Entry } = await listTyped(restic, { snapshot, root, inner: search.inner }, signal);
    if (Entry) return backup;
    advanced();
  }
  return undefined;
}

/** A file or folder as a tar archive, in which it has the name `as`. @throws FleetError not-found */
export async function savedArchive(
  restic: Restic,
  saved: SavedPath & { readonly as: string },
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const { snapshot } = saved;
  const { root, tags } = await savedData(restic, saved, signal);
  const { Entry, top } = await listTyped(restic, { ...saved, root }, signal);
  if (!Entry) throw new FleetError("not-found", `snapshot ${snapshot} has no ${saved.as}`);
  const { Size: size = 0, Mode: mode = 0, Uid: uid = 0, Gid: gid = 0, Time = "" } = Entry;
  const path = toTarPath(saved.as);
  const header = { path, size, mode, uid, gid, mtime: Math.max(0, Date.parse(Time) / 1_000 || 0) };
  const output = dump(restic, snapshot, byteArgument(top), signal);
  if (Entry.Type !== "folder") return writeTar([{ ...header, type: "file", body: output }]);

  // restic's archive lacks the folder itself, and names each entry by its whole path on the node.
  async function* items(): AsyncGenerator<TarItem> {
    yield { ...header, type: "folder", body: [] };
    const exactBytes = await exactBytesOf(tags);
    const prefix = `${top.slice(1)}/`;
    for await (const item of readTar(output)) {
      if (!item.path.startsWith(prefix)) continue;
      const renamed = { ...item, path: `${path}/${item.path.slice(prefix.length)}` };
      if (item.target === undefined) yield renamed;
      else yield { ...renamed, target: exactTarget(item.target, exactBytes.get(`/${item.path}`)) };
    }
  }
  return writeTar(items());
}

/** The output of `restic dump`. It ends with restic's error, and restic ends with its reader. */
async function* dump(
  restic: Restic,
  snapshot: string,
  path: string,
  caller: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const readerGone = new AbortController();
  const signal = AbortSignal.any([caller, readerGone.signal]);
  let failStream = (_: unknown): void => {};
  const { readable, writable: output } = new TransformStream<Uint8Array, Uint8Array>({
    start(controller) {
      failStream = (error) => controller.error(error);
    },
  });
  const running = readSnapshot(restic, ["dump", snapshot, path], { signal, output });
  const ended = running.catch(failStream);
  // A reader that has stalled must not keep restic waiting in a write.
  signal.addEventListener("abort", () => failStream(signal.reason), { once: true });
  try {
    yield* readable;
    await running;
  } finally {
    readerGone.abort();
    await ended;
  }
}
