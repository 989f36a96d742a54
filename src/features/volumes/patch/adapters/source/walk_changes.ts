/**
 * Compares the source's entries with the index, without reading a file, and marks those as due that
 * may differ. Size and mtime prove nothing, so it compares stamps.
 */
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, outermost, textPath } from "../../../disks/adapters/byte_paths.ts";
import type { Status } from "../../../disks/adapters/file_status.ts";
import { parentOf, partOf, type Spot } from "../files/trees.ts";
import { RANKS, type Row } from "./copy_index.ts";
import type { Source } from "./source.ts";

type Known = Pick<Row, "stamp" | "isProven">;

export interface Walk {
  readonly source: Source;
  /** Whether an equal stamp is enough, also where it proves nothing. */
  readonly takesAnyStamp?: boolean;
  /** Gets each entry that needs a watch of its own, by its path on this machine. */
  readonly onWatchable?: ((local: BytePath) => void) | undefined;
}

/** Walks over these paths and all below them. */
export async function walkChanges(walk: Walk, paths: Iterable<BytePath>): Promise<void> {
  const { source } = walk;
  const { trees, index } = source;
  trees.forget();
  const tops = new Set([...paths].map((path) => topmostUnknown(source, path)));
  for (const path of outermost(tops)) {
    if (trees.isRoot(path)) checkRoot(source, path);
    // A new or removed name changes its folder's time, of which a watch says nothing.
    else markTouched(source, parentOf(path));
    await visit(walk, path, trees.spotOf(path), index.get(path));
  }
}

/** Has the facts of a folder compared, and nothing in it. */
export function markTouched({ index }: Source, path: BytePath): void {
  index.markDue({ rank: RANKS.folder, path, inode: "", growth: 0 });
}

/**
 * Data that is away for a moment has not been emptied.
 * @throws FleetError unavailable
 */
export function checkRoot({ trees }: Source, root: BytePath): void {
  const isFolder = !root.includes("/");
  if (trees.status(root)?.type === (isFolder ? "folder" : "file")) return;
  const local = textPath(trees.localOf(root));
  throw new FleetError("unavailable", `${local} was replaced while it was copied: try again`);
}

/** The path, or the highest folder above it that the target lacks. */
function topmostUnknown({ trees, index }: Source, path: BytePath): BytePath {
  let top = path;
  while (!trees.isRoot(top) && !index.isFolder(parentOf(top))) top = parentOf(top);
  return top;
}

async function visit(
  walk: Walk,
  path: BytePath,
  spot: Spot | undefined,
  known: Known | undefined,
): Promise<void> {
  const { index, breathe } = walk.source;
  await breathe();
  const status = spot?.folder.status(spot.name);
  if (!spot || !status) {
    if (known) index.markDue({ rank: RANKS.gone, path, inode: "", growth: 0 });
    return;
  }
  const isFolder = status.type === "folder";
  // A folder's watch misses a write through another name of a file.
  if (isFolder || status.links > 1) walk.onWatchable?.(`${spot.folder.path}/${spot.name}`);
  if (!isUnchanged(walk, path, status, known)) {
    const rank = isFolder ? RANKS.folder : RANKS.other;
    const growth = growthOf(walk, known && path, status);
    index.markDue({ rank, path, inode: status.inode, growth });
  }
  using folder = isFolder ? spot.folder.open(spot.name) : undefined;
  if (!folder) return;
  const children = index.childrenOf(path);
  for (const name of folder.names()) {
    const child = `${path}/${name}`;
    await visit(walk, child, { folder, name }, children.get(child));
    children.delete(child);
  }
  for (const [child, row] of children) await visit(walk, child, undefined, row);
}

function isUnchanged(
  walk: Walk,
  path: BytePath,
  status: Status,
  known: Known | undefined,
): boolean {
  if (known?.stamp !== status.stamp) return false;
  return !!walk.takesAnyStamp || (known.isProven === 1 && walk.source.provesByTime[partOf(path)]!);
}

/**
 * A renamed file needs no new room.
 * @param known its path, if that has a row
 */
function growthOf(
  { source: { index } }: Walk,
  known: BytePath | undefined,
  status: Status,
): number {
  const path = known ?? index.pathsOfInode(status.inode)[0];
  const before = path === undefined ? undefined : index.get(path);
  return Math.ceil(
    Math.max(0, Math.min(status.diskBytes, status.size) - (before?.size ?? 0)) / status.links,
  );
}
