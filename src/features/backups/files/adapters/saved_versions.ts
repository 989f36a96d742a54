/**
 * Finds the versions of a file, or of the entries that fit a pattern, in many backups. One run of
 * `restic find` searches them all, because each start of restic costs most of a second.
 */
import { type BytePath, bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { shortResticId } from "../../repository/model/restic_ids.ts";
import { type FileFacts, fitsPattern, MAX_LISTED } from "../backup_files.model.ts";
import { type Search, type SearchedSnapshot, snapshotsToSearch } from "./saved_files.ts";
import { composedName, readableName } from "./saved_names.ts";
import { eachByteLine } from "../../repository/adapters/exact_paths.ts";
import { literal } from "@/src/features/volumes/disks/adapters/walk.ts";

/** restic also lists all that lies in a folder that fits. The search ends after this many lines. */
const MAX_LINES = 200_000;
const SNAPSHOT_LINE = /^Found matching entries in snapshot ([0-9a-f]{8})/;
/** The kind, mode, owner, group, size, local time and path of a file or folder. */
const ENTRY_LINE = /^([-d]|[ugt]+)\S* +\d+ +\d+ +(\d+) (\S+) (\S+) (\/.*)$/s;

interface Version extends FileFacts {
  /** The newest backup that has this version. */
  readonly Backup: string;
}

/** The versions that the first of the backups lacks. `IsCut` says that there may be more. */
export async function olderVersions(
  restic: Restic,
  search: Search & { readonly pattern?: string | undefined },
  signal: AbortSignal,
): Promise<{ Versions: Version[]; IsCut: boolean }> {
  const { backups, inner, pattern } = search;
  const snapshots = await snapshotsToSearch(restic, search, signal);
  if (snapshots.length === 0) return { Versions: [], IsCut: false };
  const ranks = new Map(backups.map((backup, rank) => [backup, rank]));
  const newest = new Map<string, Version>();
  const isWhole = await eachMatch(restic, { snapshots, inner, pattern }, signal, (version) => {
    const { Name, Type, Size, Time, Backup } = version;
    const key = Type === "folder" ? Name : `${Name}/${Size}/${Time}`;
    const known = newest.get(key);
    if (!known || ranks.get(Backup)! < ranks.get(known.Backup)!) newest.set(key, version);
  });
  const older = [...newest.values()].filter(({ Backup }) => Backup !== backups[0])
    .sort((a, b) => ranks.get(a.Backup)! - ranks.get(b.Backup)!);
  return { Versions: older.slice(0, MAX_LISTED), IsCut: !isWhole || older.length > MAX_LISTED };
}

interface Query {
  readonly snapshots: readonly SearchedSnapshot[];
  readonly inner: string;
  /** With a pattern, `inner` is the folder whose entries must fit it. */
  readonly pattern: string | undefined;
}

/** Returns false if it has stopped at the limit. */
async function eachMatch(
  restic: Restic,
  query: Query,
  caller: AbortSignal,
  take: (version: Version) => void,
): Promise<boolean> {
  const { snapshots } = query;
  const args = [
    ...["find", "--no-lock", "--long"],
    ...new Set(snapshots.map(({ id }) => `--snapshot=${id}`)),
    ...new Set(snapshots.map(({ root }) => globOf(root, query))),
  ];
  const limit = new AbortController();
  let snapshot: SearchedSnapshot | undefined;
  let lines = 0;
  const takeLine = (line: BytePath): void => {
    if (++lines > MAX_LINES) return limit.abort();
    const id = SNAPSHOT_LINE.exec(line)?.[1];
    if (id) snapshot = snapshots.find((other) => shortResticId(other.id) === id);
    const version = snapshot && versionIn(line, snapshot, query);
    if (version) take(version);
  };
  try {
    await eachByteLine(restic, args, AbortSignal.any([caller, limit.signal]), takeLine);
  } catch (error) {
    if (!limit.signal.aborted) throw error;
  }
  return !limit.signal.aborted;
}

/**
 * A pattern for restic that fits every spelling of the wanted names, and so also some others.
 * Only printable ASCII stays, without `*` and escapes.
 */
function globOf(root: string, { inner, pattern }: Query): string {
  const path = pattern === undefined ? inner : `${inner}/${pattern}`;
  return literal(root) +
    path.normalize().split(/(?:[^ -)+-~]|\\x[0-9a-f]{2})+/).map(literal).join("*");
}

function versionIn(
  line: BytePath,
  { root, backup: Backup }: SearchedSnapshot,
  { inner, pattern }: Query,
): Version | undefined {
  const [, kind, size, day, time, path] = ENTRY_LINE.exec(line) ?? [];
  if (!path?.startsWith(bytePath(root))) return undefined;
  const names = path.slice(bytePath(root).length).split("/");
  const wanted = pattern === undefined ? names : names.slice(0, -1);
  if (wanted.map(composedName).join("/") !== inner.normalize()) return undefined;
  const Name = readableName(path.slice(path.lastIndexOf("/") + 1));
  if (pattern !== undefined && !fitsPattern(Name, pattern)) return undefined;
  const changed = new Date(`${day}T${time}`);
  const facts = { Name, Backup, ...(changed.getTime() >= 0 && { Time: changed.toISOString() }) };
  return kind === "d"
    ? { ...facts, Type: "folder" }
    : { ...facts, Type: "file", Size: Number(size) };
}
