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
import { updateTree } from "../../transfer/adapters/update_tree.ts";
import { walk } from "../../disks/adapters/walk.ts";
import { copyFolder } from "../../transfer/adapters/local_rsync.ts";
import type { Selection } from "../../transfer/adapters/rsync_process.ts";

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
        await mirror(part, differences[i]!, { ...options, earlier });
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

/** Makes one pass over one part. `earlier` has the copies of the parts before it. */
async function mirror(
  part: Part,
  changes: Differences,
  { isLive, earlier, signal }: PassOptions & { readonly earlier: readonly string[] },
): Promise<void> {
  const { from, to, clones } = part;
  // Runs rsync. If the selection lists its files (`only`), they are cloned first where possible,
  // and rsync only updates their properties. `holes` says that there may be sparse files.
  const run = async (selection: Selection) => {
    const isCloned = !!clones && !!selection.only && await cloneFiles(part, selection.only, signal);
    await copyFolder(from, to, { ...selection, isCloned, holes: changes.holes, signal });
  };
  const update = {
    tree: to,
    earlier,
    isNew: !exists(to),
    isLast: !isLive,
    run,
    signal,
  };
  // Without `removed`, no file events have named the changes, so the whole folder is cloned.
  if (clones && !changes.removed) {
    // A running container could lead cp out of the folder with a symbolic link. If the folder is
    // watched for changes, the last pass learns of that and replaces those files. Otherwise only
    // the last pass clones.
    if (isLive && !changes.isWatched) return await Deno.mkdir(to, { recursive: true, mode: 0o700 });
    await cloneAll(part, signal);
    // rsync adds what the clone lacks. Without a list of `doubts`, it goes through all files, and
    // `isNew` lets it compare them by size and time alone.
    return await updateTree({ ...changes, doubts: undefined }, { ...update, isNew: true });
  }
  // Without a listing, the last pass must compare all files anyway, so a second live pass is
  // wasted.
  const isWasted = isLive && !update.isNew && changes.listing === "";
  if (!isWasted) await updateTree(changes, update);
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
