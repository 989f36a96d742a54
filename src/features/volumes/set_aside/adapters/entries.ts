/**
 * Creates, lists and deletes a node's set-aside data. Each entry is a folder
 * `fleet-volumes/aside/NAME@TIME` with a `note.json`. The files are in its subfolder `data`, or in
 * trees on other disks that the note names.
 */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { MOVED_KEPT_MS } from "@/src/model/data/volume.ts";
import { exists, namesIn, removeTree, sizeOf } from "../../disks/adapters/folders.ts";
import {
  contentOf,
  keyOf,
  nameOfKey,
  readNote,
  writeNote,
} from "../../disks/adapters/own_folder.ts";
import { silentMounts } from "../../disks/adapters/silent_mounts.ts";
import { diskOf } from "../../disks/adapters/path_facts.ts";
import { treeOrItsWorkFolder } from "../../disks/adapters/work_folders.ts";

/** Sizes are measured only for a message about missing room, which must not wait long. */
const MEASURE_MS = 5_000;

export interface PutNote {
  readonly stack: string;
  /** The real path of the folder that the files come from. */
  readonly root: string;
  /** Whether they are a project's own files, and no data. */
  readonly isProject: boolean;
}

export interface AsideNote {
  /**
   * `moved` is the source's data after a move. `copy` is a copy whose source has lost data.
   * `checkpoint` is the data before a safe update. `changes` has only the files that a restore
   * has replaced or removed, and so cannot replace the data. Other old data has no kind.
   */
  readonly kind?: "moved" | "copy" | "checkpoint" | "changes";
  /** Set for the `changes` of a restore of a path. These files can be put back among the others. */
  readonly put?: PutNote;
  /** Set for a `copy` that lacks files which later copies have too. It cannot be restored. */
  readonly isPartial?: boolean;
  /** Set for the last good `copy` of lost data, once a failover or a move has used the newest. */
  readonly isLastGood?: boolean;
  /** When the data is deleted. Without it, the data stays until a person prunes it. */
  readonly until?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** The path of the one tree with all the data. The entry's own folder `data` takes precedence. */
  readonly parked?: string;
  /**
   * Replaces `parked` if the data spanned several disks, or is of the kind `changes`. It maps a
   * path below the data ("" for the top) to the tree with those files.
   */
  readonly pieces?: Readonly<Record<string, string>>;
  /** A duplicate that a crash can leave while a tree is copied elsewhere. It is never used. */
  readonly spare?: string;
}

export interface Aside extends AsideNote {
  /** `NAME@TIME`. */
  readonly id: string;
  readonly name: string;
  /** The data to read: its folder or single file. Of several pieces, the first that is there. */
  readonly path: string;
  /** All paths to delete with the entry, in order: its pieces first, and its own folder last. */
  readonly trees: readonly string[];
}

/** Makes the folder `aside/NAME@TIME` with its note. Returns the path for the data in it. */
export function newAside(ownFolder: string, name: string, at: string, note: AsideNote): string {
  const folderAt = (ms: number) =>
    `${ownFolder}/aside/${keyOf(ownFolder, name)}@${new Date(ms).toISOString()}`;
  let ms = Date.parse(at);
  // An entry that has data is never reused, so the time advances until the name is free.
  while (Object.values(piecesOf(folderAt(ms))).some(exists)) ms++;
  writeNote(`${folderAt(ms)}/note.json`, note);
  return `${folderAt(ms)}/data`;
}

/** The time in the id of the entry for which {@link newAside} has returned this path. */
export const timeOfAside = (path: string): string => basename(dirname(path)).split("@")[1]!;

/** Changes fields of an entry's note. An undefined value removes its field. */
export function amendNote(
  { trees }: Aside,
  change: { readonly [Field in keyof AsideNote]?: AsideNote[Field] | undefined },
): void {
  const file = `${trees.at(-1)}/note.json`;
  writeNote(file, { ...readNote<AsideNote>(file), ...change });
}

/** The reason and the expiry of old data whose app has gone on with all its writes. */
export const movedNote = (): { kind: "moved"; until: string } => (
  { kind: "moved", until: new Date(Date.now() + MOVED_KEPT_MS).toISOString() }
);

/** Keeps what the last move of this data has set aside, until a person deletes it by its id. */
export function keepMovedData(ownFolder: string, name: string): void {
  const newest = listAside(ownFolder).findLast((aside) => aside.name === name);
  if (newest?.kind === "moved") amendNote(newest, { kind: undefined, until: undefined });
}

/** The trees of an entry in `aside`, by their paths below the data. */
export function piecesOf(folder: string): Readonly<Record<string, string>> {
  const { parked, pieces } = readNote<AsideNote>(`${folder}/note.json`) ?? {};
  if (pieces) return pieces;
  const inEntry = `${folder}/data`;
  return { "": parked === undefined || exists(inEntry) ? inEntry : parked };
}

/** A tree can lie on another disk, whose failure must not block the work on all other data. */
export function isReachable(tree: string): boolean {
  try {
    return exists(tree);
  } catch {
    return false;
  }
}

/** Finds the mounts with set-aside data that do not answer, so {@link listAside} skips them. */
export async function checkAsideMounts(ownFolder: string): Promise<void> {
  const trees = namesIn(`${ownFolder}/aside`).flatMap((entry) =>
    Object.values(piecesOf(`${ownFolder}/aside/${entry}`))
  );
  await silentMounts.check(trees).catch(() => {});
}

/** Lists the data that was set aside, oldest first for each name. */
export function listAside(ownFolder: string): Aside[] {
  return namesIn(`${ownFolder}/aside`).sort().flatMap((entry) => readAside(ownFolder, entry) ?? []);
}

/** Reads the entry `aside/KEY@TIME`. Undefined if none of its trees can be reached. */
function readAside(ownFolder: string, entry: string): Aside | undefined {
  const folder = `${ownFolder}/aside/${entry}`;
  const [key = "", time] = entry.split("@");
  // The key is the data's name in a form that is valid as a file name.
  const name = nameOfKey(ownFolder, key);
  const note = readNote<AsideNote>(`${folder}/note.json`);
  const pieces = Object.entries(piecesOf(folder)).sort().map(([, tree]) => tree);
  const firstTree = pieces.find(isReachable);
  if (firstTree === undefined) return undefined;

  // The hidden work folder around a tree is deleted with it.
  const trees = new Set([...pieces, ...pieces.map(treeOrItsWorkFolder)]);
  if (note?.spare) trees.add(note.spare);
  trees.add(folder);
  // A single file can be stored inside a folder. `contentOf` then returns that file's path.
  const path = Deno.lstatSync(firstTree).isDirectory ? contentOf(firstTree, name) : firstTree;
  return { ...note, id: `${name}@${time}`, name, path, trees: [...trees] };
}

/** The size of a disk's set-aside data, without checkpoints and data that takes long to measure. */
export async function asideBytesOn(ownFolder: string, disk: string): Promise<number> {
  await checkAsideMounts(ownFolder);
  const trees = listAside(ownFolder).filter(({ kind }) => kind !== "checkpoint")
    .flatMap(({ path, pieces }) => pieces ? Object.values(pieces) : [path])
    .filter((tree) => isReachable(tree) && diskOf(tree) === disk);
  const limit = AbortSignal.timeout(MEASURE_MS);
  let bytes = 0;
  for (const tree of trees) bytes += await sizeOf(tree, limit) ?? 0;
  return bytes;
}

/** Deletes the trees in their order. @throws FleetError unavailable if one of them stays */
export async function removeAside({ trees }: Pick<Aside, "trees">): Promise<void> {
  for (const tree of trees) {
    // The rename comes first, so that half-deleted data is never offered for a restore.
    const doomed = `${tree}.deleted`;
    const isData = basename(tree) === "data" && exists(tree) && !exists(doomed);
    if (isData) await Deno.rename(tree, doomed);
    await removeTree(isData ? doomed : tree);
    if (exists(tree)) throw new FleetError("unavailable", `${tree} could not be deleted`);
  }
}

/**
 * Deletes the set-aside data whose time `until` is over.
 * @param isSpare whether the cluster has the data of this name. What a move has left can be all
 * that remains, so it stays unless the leader says so.
 */
export async function expireAside(
  ownFolder: string,
  nowMs: number,
  isSpare: (name: string) => boolean = () => false,
): Promise<void> {
  await checkAsideMounts(ownFolder);
  const expired = listAside(ownFolder).filter(({ until, kind, name }) =>
    until !== undefined && Date.parse(until) <= nowMs && (kind !== "moved" || isSpare(name))
  );
  for (const aside of expired) await removeAside(aside);
}
