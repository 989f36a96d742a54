/**
 * Makes exact copies of folders on the same node, in several passes. A "listing" records a part's
 * files at one pass, so that the next pass copies only the changes.
 */
import { exists } from "../../disks/adapters/folders.ts";
import { Listings } from "../../freeze/adapters/unchanged_files.ts";
import type { Differences } from "../../freeze/adapters/differences.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { cloneAll, cloneFiles } from "../../disks/adapters/clones.ts";
import { ensureLinks, LinkedFiles } from "../../disks/adapters/hard_links.ts";
import { removeInside } from "../../disks/adapters/inside_paths.ts";
import { walk } from "../../disks/adapters/walk.ts";
import { copyFolder, type Selection } from "../../transfer/adapters/local_rsync.ts";

/** A folder, and the folder of its copy. */
interface Part {
  readonly from: string;
  readonly to: string;
  /** Set if the file system can clone the files, so that the copy needs no room for them. */
  readonly clones?: boolean;
}

interface PassOptions {
  readonly isLive: boolean;
  readonly signal: AbortSignal;
}

export class Mirrors {
  readonly #listings = new Listings();
  /**
   * By the folder of each copy: the name of the listing from its last pass. An empty name stands
   * for no listing. A restart forgets them on purpose, so the next pass compares all files.
   */
  readonly #bases = new Map<string, string>();

  /**
   * Brings the copies up to date. They are exact after a pass that is not live, during which
   * nothing may write. Every pass must name the same folders in the same order.
   * @throws FleetError unavailable, with `DISK_FULL` in the message if the disk is full
   */
  async pass(parts: readonly Part[], options: PassOptions): Promise<void> {
    const listed = parts.map(({ from, to }) => ({ path: from, base: this.#baseOf(to) }));
    // Cloned parts get only one live pass, because a second clone would take as long as the first.
    const hasHadClonePass = (part: Part, i: number) => part.clones && listed[i]!.base !== "";
    if (options.isLive && parts.every(hasHadClonePass)) return;
    // For each part, this finds what may differ from its copy, and can make a new listing.
    const differences = await this.#listings.compare(listed, options);
    // The copies change now, so their old listings no longer hold, even if this pass fails.
    for (const { to } of parts) this.forget(to);
    try {
      for (const [i, part] of parts.entries()) {
        const earlier = parts.slice(0, i).map(({ to }) => to);
        await mirror(part, differences[i]!, { ...options, earlier, isNew: !exists(part.to) });
      }
    } catch (error) {
      this.#listings.release(differences.map(({ listing }) => listing));
      throw error;
    }
    // `removed` is set only if the kernel's file events have named all changes. Without it, a part
    // was cloned whole, and so has lost its hard links to other parts.
    const hasNewClones = parts.some(({ clones }, i) => clones && !differences[i]!.removed);
    if (!options.isLive && hasNewClones) await linkParts(parts, options.signal);
    for (const [i, { listing }] of differences.entries()) {
      if (listing !== "") this.#bases.set(parts[i]!.to, listing);
    }
  }

  /** The listing that the copy was last compared with; empty if there is none, or no copy. */
  #baseOf(to: string): string {
    return exists(to) ? this.#bases.get(to) ?? "" : "";
  }

  /** Must be called when a copy is finished, changed or deleted. */
  forget(to: string): void {
    this.#listings.release([this.#bases.get(to) ?? ""]);
    this.#bases.delete(to);
  }
}

interface PartPass extends PassOptions {
  /** The copies of the parts before this one, with which it can share hard links. */
  readonly earlier: readonly string[];
  /** Whether the copy does not exist yet. */
  readonly isNew: boolean;
}

/** Makes one pass over one part. */
async function mirror(part: Part, changes: Differences, pass: PartPass): Promise<void> {
  const { to, clones } = part;
  const { isLive, isNew, signal } = pass;
  // Without `removed`, no file events have named the changes, so the whole folder is cloned.
  if (clones && !changes.removed) {
    // A running container could lead cp out of the folder with a symbolic link. If the folder is
    // watched for changes, the last pass learns of that and replaces those files. Otherwise only
    // the last pass clones.
    if (isLive && !changes.isWatched) return await Deno.mkdir(to, { recursive: true, mode: 0o700 });
    await cloneAll(part, signal);
    // rsync adds what the clone lacks. Without a list of `doubts`, it goes through all files, and
    // `isNew` lets it compare them by size and time alone.
    return await updateCopy(part, { ...changes, doubts: undefined }, { ...pass, isNew: true });
  }
  // Without a listing, the last pass must compare all files anyway, so a second live pass is
  // wasted.
  const isWasted = isLive && !isNew && changes.listing === "";
  if (!isWasted) await updateCopy(part, changes, pass);
}

/** `changes.doubts` has the paths that may differ. If it is undefined, any file may. */
async function updateCopy(part: Part, changes: Differences, pass: PartPass): Promise<void> {
  const { doubts, removed, links, holes } = changes;
  const { earlier, signal } = pass;
  // `removed` lists the paths to delete. It is set only if the kernel's file events on the source
  // have reported all changes. Any change then puts `.`, the part's own folder, among the doubts.
  const isUnchanged = removed && doubts?.length === 0;
  if (isUnchanged) return;
  if (removed) await removeInside(part.to, removed, signal);
  // `links` are the hard links to files of earlier parts. Those files need no second copy.
  const linked = await ensureLinks(part.to, earlier, links, signal);
  const only = doubts?.filter((path) => path !== "." && !linked.has(path));
  if (only?.length) {
    // Of cloned files, rsync only updates the properties.
    const isCloned = !!part.clones && await cloneFiles(part, only, signal);
    await copyFolder(part.from, part.to, { only, isCloned, holes, signal });
  }
  const rest = selectionOfRest(changes, pass);
  if (rest) await copyFolder(part.from, part.to, { ...rest, holes, signal });
  // Make the hard links again: rsync has removed what was in the way of some.
  await ensureLinks(part.to, earlier, links, signal);
}

/** What rsync must still do once the paths in doubt are copied; undefined for nothing. */
function selectionOfRest(
  changes: Differences,
  { isNew, isLive }: PartPass,
): Selection | undefined {
  if (!changes.doubts) {
    // All files are in doubt. A `listing` is the source's record of its files at this pass. Later
    // passes skip the files that still match it, so this pass must get those right.
    const mustBeExact = !isLive || changes.listing !== "";
    return { checksum: mustBeExact && !isNew };
  }
  // The file events have named every change, so only the top folder's own metadata is left.
  if (changes.removed) return { onlyTop: true };
  // The files in doubt were copied anew, so size and time are enough to compare the other files.
  // A pass in between can skip that comparison, unless it has started to watch for file events:
  // the last pass may then copy only what the events report.
  const mustCompareRest = isNew || !isLive || changes.isWatched;
  return mustCompareRest ? {} : undefined;
}

/**
 * Restores the hard links between copies that were made one by one. Nothing may write meanwhile.
 */
export async function linkParts(parts: readonly Part[], signal: AbortSignal): Promise<void> {
  const files = await linkedFiles(parts, signal);
  const trees = parts.map((part) => part.to);
  for (const [i, tree] of trees.entries()) await ensureLinks(tree, trees, files.linksOf(i), signal);
}

async function linkedFiles(parts: readonly Part[], signal: AbortSignal): Promise<LinkedFiles> {
  const files = new LinkedFiles();
  if (parts.length <= 1) return files;
  for (const [part, { from }] of parts.entries()) {
    const root = bytePath(from);
    await walk([root], { only: ["-links", "+1"], signal }, (entry) => {
      if (entry.path !== root) {
        files.add(entry, { part, path: `.${entry.path.slice(root.length)}` });
      }
    });
  }
  return files;
}
