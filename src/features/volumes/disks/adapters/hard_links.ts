/**
 * Keeps the hard links between the parts of a copy, such as downloads and films. rsync copies one
 * part at a time, and so keeps only the links within a part.
 */
import { dirname } from "node:path";
import { advanced } from "@/src/adapters/host/progress.ts";
import type { BytePath } from "./byte_paths.ts";
import { statusOf } from "./file_status.ts";
import { setMtime, tryLink, tryRename, tryUnlink } from "./path_calls.ts";
import { InsidePaths } from "./inside_paths.ts";
import type { Entry } from "./walk.ts";

/**
 * How many paths are remembered, at about 300 bytes each. Further files are copied for each part.
 */
const MAX_NAMES = 500_000;

/**
 * A hard link at `path` to the file `first` of the earlier part `part`. Both paths begin with `./`.
 */
export interface Link {
  readonly path: BytePath;
  readonly part: number;
  readonly first: BytePath;
}

/** One of the paths of a file. */
interface Name {
  readonly part: number;
  readonly path: BytePath;
}

/** The files with several names. Parts must be added in their order. */
export class LinkedFiles {
  /** By the file's id, which is `DEVICE:INODE`. */
  readonly #names = new Map<string, Name[]>();
  #count = 0;

  /**
   * Records a path of a file with several hard links. Returns whether another path of it is known.
   */
  add({ id, names: linkCount }: Entry, name: Name): boolean {
    if (linkCount < 2 || this.#count >= MAX_NAMES) return false;
    this.#count++;
    const known = this.#names.get(id);
    if (known) known.push(name);
    else this.#names.set(id, [name]);
    return known !== undefined;
  }

  /** The names of each file. */
  all(): Iterable<readonly Name[]> {
    return this.#names.values();
  }

  /** The paths of this part whose file first appears in an earlier part. */
  linksOf(part: number): Link[] {
    const links: Link[] = [];
    for (const names of this.#names.values()) {
      const first = names[0]!;
      if (first.part >= part) continue;
      for (const name of names) {
        if (name.part === part) {
          links.push({ path: name.path, part: first.part, first: first.path });
        }
      }
    }
    return links;
  }
}

/**
 * Makes the links in `tree`, and returns the paths that now are links. `earlier` has the trees of
 * the parts before it. A link that cannot be made, as between two file systems, is left out.
 */
export async function ensureLinks(
  tree: string,
  earlier: readonly string[],
  links: readonly Link[],
  signal: AbortSignal,
): Promise<Set<BytePath>> {
  const made = new Set<BytePath>();
  if (links.length === 0) return made;
  await Deno.mkdir(tree, { recursive: true });
  const inside = new InsidePaths();
  const draftName = `.fleet-link-${crypto.randomUUID()}`;
  for (const { path, part, first } of links) {
    advanced();
    signal.throwIfAborted();
    const earlierTree = earlier[part];
    if (!earlierTree) continue;
    // `join` gives undefined for a path that could lead out of its tree.
    const from = await inside.join(earlierTree, first);
    if (!from) continue;
    const file = await statusOf(from);
    if (!file) continue;
    const to = await inside.join(tree, path, { makesFolders: true });
    if (!to) continue;
    const isLinkedAlready = (await statusOf(to))?.id === file.id;
    if (isLinkedAlready) {
      made.add(path);
      continue;
    }
    // The link gets a temporary name first, so that it replaces the file in one step.
    const draft = `${dirname(to)}/${draftName}`;
    const folder = await statusOf(dirname(to));
    if (!folder || !await tryLink(from, draft)) continue;
    if (await tryRename(draft, to)) made.add(path);
    // The temporary name is left over if the rename has failed.
    await tryUnlink(draft);
    // The new link has changed the folder's mtime, which must stay the same as in the source.
    await setMtime(dirname(to), folder.mtime);
  }
  return made;
}
