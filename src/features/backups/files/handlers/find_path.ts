/**
 * Finds a path in a stack's backups for the routes. It opens the chosen backup, checks the person's
 * rights, and searches the older backups if the path is missing.
 */
import { refusal } from "@/src/core/access/changes.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { fromTarPath } from "@/src/base/tar_stream.ts";
import { unescapedBytes } from "@/src/base/typable_path.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import type { Person } from "@/src/model/access/person.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { chosenBackup, readRecord } from "../../restore/handlers/restore_request.ts";
import { backupsOf } from "../../restore/handlers/list_backups.ts";
import {
  earlierPaths,
  type StackBackup,
  type StackRecord,
} from "../../records/model/stack_backup.ts";
import { askAnyNode } from "../../repository/handlers/read_repository.ts";
import { movesSince } from "../../restore/core/moved_project.ts";
import { movedRecord } from "../../restore/core/moved_record.ts";
import { checkOwnData } from "../../restore/core/restore_rights.ts";
import { checkSound, isRestricted } from "../../restore/core/stack_rehearsal.ts";
import {
  dataMountedBelow,
  describePart,
  type InData,
  isAtOrBelow,
  type Meaning,
  pathOfPart,
  projectFolder,
  projectPath,
  resolvePath,
  savedName,
  type SavedPart,
  severalMeanings,
} from "../core/backup_paths.ts";
import type { ProjectTree } from "../core/project_tree.ts";
import {
  type BackupFile,
  type BackupListing,
  fitsPattern,
  MAX_LISTED,
} from "../backup_files.model.ts";
import { FILE_CALLS } from "../file_calls.model.ts";
import { haveSameOrigin } from "../../records/model/backup_origin.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";

/** The search for a missing path covers this many older backups, and opens this many of them. */
export const MAX_SEARCHED = 200;
export const MAX_OPENED = 20;
/** The search for a link above a missing path goes up this many folders. */
const MAX_PARENTS = 8;
const MAX_PATH_CHARS = 4_096;

export interface PathRequest extends Pick<RouteParts, "own" | "person" | "recordSeal" | "reader"> {
  readonly stack: string;
  /** Empty for the top of the backup. */
  readonly path: string;
  /** The beginning of a backup's id. Empty for the newest backup that has the path. */
  readonly wanted: string;
  /** Lists only the entries that fit. */
  readonly pattern?: string | undefined;
  readonly signal: AbortSignal;
}

/** The project's own files, with the parsed compose file. */
export interface OwnFiles {
  readonly tree: ProjectTree;
  readonly file?: StackFile;
}

export interface FoundPath {
  readonly record: StackRecord;
  readonly meaning: Meaning;
  readonly listing: BackupListing;
  /** Empty for a path in data. */
  readonly ownFiles: OwnFiles;
}

/** What one backup has at the path. `data` is set if it has the volume or folder around it. */
type Lookup =
  | { readonly kind: "found"; readonly found: FoundPath }
  | { readonly kind: "missing"; readonly record: StackRecord; readonly data?: InData };

const NO_FILES: OwnFiles = { tree: new Map() };

/** @throws FleetError not-found, forbidden, invalid, unavailable */
export async function findPath(request: PathRequest): Promise<FoundPath> {
  const { own, stack, path, wanted, person, signal } = request;
  if (path.length > MAX_PATH_CHARS || path.includes("\0")) {
    throw new FleetError("invalid", "the path is too long, or has a zero byte");
  }
  const backups = await backupsOf(own, stack, person, signal);
  const chosen = chosenBackup(backups, stack, wanted);
  const lookup = await lookUp(request, chosen);
  if (lookup.kind === "found") return lookup.found;

  const others = backups.filter((backup) =>
    backup !== chosen && !backup.Damaged && haveSameOrigin(backup, chosen)
  );
  const found = await search(request, others.slice(0, MAX_SEARCHED), { backup: chosen, lookup });
  if (!found) {
    if (lookup.data) await checkNoLinkAbove(request, lookup.record, lookup.data);
    const which = others.length > MAX_SEARCHED
      ? `none of the ${MAX_SEARCHED} newest backups`
      : "no backup";
    throw new FleetError(
      "not-found",
      `${which} of ${stack} has ${path}: see fleet stack backups --files ${shellWord(stack)}`,
    );
  }
  if (wanted === "") return { ...found, listing: { ...found.listing, Lacking: chosen } };
  const { ID } = found.listing.Backup;
  throw new FleetError(
    "not-found",
    `backup ${chosen.ID} lacks ${path}, and the newest backup with it is ${ID}: use --backup ${ID}`,
  );
}

/** A backup has a link without the files behind it. They can be there under their real path. */
async function checkNoLinkAbove(
  { own, signal }: PathRequest,
  record: StackRecord,
  { part, inner }: InData,
): Promise<void> {
  let parent = inner;
  for (let steps = 0; steps < MAX_PARENTS; steps++) {
    parent = parent.slice(0, parent.lastIndexOf("/"));
    if (parent === "") return;
    const args = { snapshot: part.Snapshot, name: savedName(part), inner: parent };
    const { Entry } = await askAnyNode(own, FILE_CALLS["backup-files"], args, signal);
    if (!Entry) continue;
    if (Entry.Type !== "link") return;
    const link = pathOfPart(record, part) + parent;
    const text =
      `${link} is a link, which a backup does not follow: use the path that it points to`;
    throw new FleetError("not-found", text);
  }
}

interface Miss {
  readonly backup: StackBackup;
  readonly lookup: Extract<Lookup, { kind: "missing" }>;
}

/** The first of the backups that has the path. Each miss rules out more than one of them. */
async function search(
  request: PathRequest,
  backups: readonly StackBackup[],
  firstMiss: Miss,
): Promise<FoundPath | undefined> {
  let candidates = backups;
  let miss = firstMiss;
  for (let opened = 0; opened < MAX_OPENED; opened++) {
    const [backup, ...rest] = await narrowed(request, candidates, miss);
    if (!backup) return undefined;
    const lookup = await lookUp(request, backup);
    if (lookup.kind === "found") return lookup.found;
    candidates = rest;
    miss = { backup, lookup };
  }
  throw new FleetError(
    "not-found",
    `the backups of ${request.stack} since ${miss.backup.ID} lack ${request.path}: name an older one with --backup`,
  );
}

async function narrowed(
  { own, stack, signal }: PathRequest,
  candidates: readonly StackBackup[],
  { backup, lookup: { data } }: Miss,
): Promise<readonly StackBackup[]> {
  if (candidates.length === 0) return [];
  if (!data) {
    // A backup of the same version, with the same volumes and folders, has the same paths.
    const shapeOf = ({ Version, Names, Nodes }: StackBackup) => [Version, Names, Nodes].join();
    return candidates.filter((other) => shapeOf(other) !== shapeOf(backup));
  }
  const { part, inner } = data;
  const name = savedName(part);
  const args = { backups: candidates.map(({ ID }) => ID), name, inner, slots: part.Slots };
  const { Backup } = await askAnyNode(own, FILE_CALLS["backup-find"], args, signal);
  const index = candidates.findIndex(({ ID }) => ID === Backup);
  if (index >= 0) return candidates.slice(index);
  // A backup from before a move has the folder under another name.
  const { value: earlier } = await own.read((view) => earlierPaths(view, stack, part.Name), signal);
  return candidates.filter(({ Names }) =>
    !Names.includes(name) && earlier.some((path) => Names.includes(path))
  );
}

export async function lookUp(request: PathRequest, backup: StackBackup): Promise<Lookup> {
  const { own, stack, recordSeal, signal } = request;
  const asSaved = await readRecord(own, backup, recordSeal, signal);
  checkSound({ name: stack, backup, record: asSaved });
  const { value: record } = await own.read(
    (view) => movedRecord(view, asSaved, movesSince(view, asSaved)),
    signal,
  );
  const top: Meaning = { kind: "host", path: projectFolder(record).Path };
  const meaning = request.path === "" ? top : resolvePath(record, request.path);
  if (meaning?.kind === "data") return await lookUpData(request, backup, record, meaning);
  const ownFiles = await readOwnFiles(request, record);
  const mounted = await mountedPath(request, record, ownFiles);
  const saved = mounted === undefined ? undefined : inProjectPart(record, mounted);
  if (saved) return await lookUpData(request, backup, record, saved);
  const path = mounted ?? meaning?.path;
  if (path === undefined) return { kind: "missing", record };
  const spelled = spellingIn(ownFiles.tree, path);
  return await lookUpOnHost(request, { Backup: backup, record, ownFiles }, spelled);
}

/** A snapshot has a mounted file as it was at the backup, so it wins over the deployed copy. */
function inProjectPart({ Parts }: StackRecord, path: string): InData | undefined {
  const part = Parts.filter(isProjectPart).find(({ Name }) => isAtOrBelow(path, Name));
  return part && { kind: "data", part, inner: path.slice(part.Name.length) };
}

/** macOS decomposes letters such as `ä`, which people type as one character. Lists have escapes. */
function spellingIn(tree: ProjectTree, path: string): string {
  if (tree.has(path)) return path;
  const composed = fromTarPath(unescapedBytes(path)).normalize();
  return [...tree.keys()].find((other) => other.normalize() === composed) ?? path;
}

/** The project's own file that a container sees at the request's path, if there is one. */
async function mountedPath(
  { path: given }: PathRequest,
  record: StackRecord,
  { tree, file }: OwnFiles,
): Promise<string | undefined> {
  const { mountedProjectPaths } = await import("../core/project_tree.ts");
  const paths = file
    ? mountedProjectPaths(record, file, given)
      .filter((path) => tree.has(path) || inProjectPart(record, path))
    : [];
  if (paths.length <= 1) return paths[0];
  throw severalMeanings(given, paths.map((path) => projectPath(record, path)));
}

async function lookUpData(
  { own, stack, path, person, pattern, signal }: PathRequest,
  Backup: StackBackup,
  record: StackRecord,
  data: InData,
): Promise<Lookup> {
  const { part, inner } = data;
  if (isRestricted(person)) {
    await own.read((view) => checkOwnData(view, person, stack, part.Name), signal);
  }
  const args = { snapshot: part.Snapshot, name: savedName(part), inner, pattern };
  const { Entry, Entries, Total } = await askAnyNode(own, FILE_CALLS["backup-files"], args, signal);
  if (!Entry) return { kind: "missing", record, data };
  const Path = pathOfPart(record, part) + inner;
  // Beside a file, the entries are SQLite's files, whose names begin with the file's name.
  const pathOf = (name: string) =>
    Entry.Type === "folder" ? `${Path}/${name}` : Path + name.slice(Entry.Name.length);
  const MountedBelow = dataMountedBelow(record, path);
  const listing: BackupListing = {
    Backup,
    // On the node, the top of a volume has the name `_data`.
    Entry: { ...Entry, Name: (part.Name + inner).split("/").at(-1)!, Path },
    Entries: Entries.map((entry) => ({ ...entry, Path: pathOf(entry.Name) })),
    Total,
    ...(MountedBelow.length > 0 && { MountedBelow }),
  };
  return { kind: "found", found: { record, meaning: data, listing, ownFiles: NO_FILES } };
}

/** Lists the project's own files at a path, and the data below it. The top has all data. */
async function lookUpOnHost(
  request: PathRequest,
  { Backup, record, ownFiles }: { Backup: StackBackup; record: StackRecord; ownFiles: OwnFiles },
  path: string,
): Promise<Lookup> {
  const { own, stack, person, pattern = "*", signal } = request;
  // The code for YAML loads only when it is needed, to save memory.
  const { pathsIn, projectFacts } = await import("../core/project_tree.ts");
  const { tree } = ownFiles;
  const describe = (path: string): BackupFile => ({
    ...projectFacts(tree, path),
    Path: projectPath(record, path),
  });
  const isTop = request.path === "";
  const Entry = describe(path);
  const { value: parts } = await own.read(
    (view) =>
      record.Parts.filter((part) => isTop || isBelow(record, part, Entry.Path))
        .filter(({ Name }) => maySee(view, person, stack, Name)),
    signal,
  );
  if (!isTop && !tree.has(path) && parts.length === 0) return { kind: "missing", record };

  const files = (Entry.Type === "folder" ? pathsIn(tree, path) : [path])
    .filter((file) => !inProjectPart(record, file)).map(describe);
  const entries = [...parts.map((part) => describePart(record, part)), ...files]
    .filter(({ Name }) => fitsPattern(Name, pattern));
  const listing = { Backup, Entry, Entries: entries.slice(0, MAX_LISTED), Total: entries.length };
  return { kind: "found", found: { record, meaning: { kind: "host", path }, listing, ownFiles } };
}

export const isBelow = (record: StackRecord, { Name }: SavedPart, folder: string): boolean =>
  isInside(projectPath(record, Name), folder) || isInside(Name, folder);

function maySee(view: View, person: Person | undefined, stack: string, name: string): boolean {
  try {
    if (isRestricted(person)) checkOwnData(view, person, stack, name);
    return true;
  } catch (error) {
    if (error instanceof FleetError && error.kind === "forbidden") return false;
    throw error;
  }
}

/** The project's files have the values of secrets, so only administrators get them. */
async function readOwnFiles(
  { own, stack, path, person, reader, signal }: PathRequest,
  record: StackRecord,
): Promise<OwnFiles> {
  if (isRestricted(person) && path !== "") {
    throw refusal(
      person,
      `read ${path}, which is not in the data of ${stack}: ask an administrator`,
    );
  }
  if (isRestricted(person) || !record.State.Version) return NO_FILES;
  const { projectTree } = await import("../core/project_tree.ts");
  const { readProject } = reader ??
    await import("@/src/core/stack/load/pasted_project.ts");
  const { file } = await readProject(stack, record.State.Version, NO_NEEDS);
  const { value: tree } = await own.read((view) => projectTree(view, record, file), signal);
  return { tree, file };
}
