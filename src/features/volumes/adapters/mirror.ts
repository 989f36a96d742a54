/** Exact copies of folders on the same node. */
import { exists } from "./folders.ts";
import { Listings } from "./listings.ts";
import { bytePath, packed, unpacked } from "./reading/byte_paths.ts";
import { ensureLinks, LinkedFiles } from "./reading/hard_links.ts";
import { walk } from "./reading/walk.ts";
import { copyFolder } from "./rsync.ts";

interface Mirrored {
  readonly from: string;
  readonly to: string;
}

export class Mirrors {
  readonly #listings = new Listings();
  /** The listing that each copy was last compared with. A restart forgets them on purpose. */
  readonly #bases = new Map<string, string>();

  /**
   * Brings the copies up to date. They are exact after a pass that is not live, during which
   * nothing may write. Every pass must name the same folders in the same order.
   * @throws FleetError unavailable, with `DISK_FULL` in the message if the disk is full
   */
  async pass(
    parts: readonly Mirrored[],
    { isLive, signal }: { readonly isLive: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const files = await linkedFiles(parts, signal);
    for (const [i, { from, to }] of parts.entries()) {
      const [isNew, base] = [!exists(to), this.#bases.get(to) ?? ""];
      if (isLive && !isNew && base === "") continue;
      const { doubts, listing, holes } = await this.#listings
        .look(from, isNew ? "" : base, isLive, signal);
      this.#bases.delete(to);
      const linked = await ensureLinks(to, parts.map(({ to }) => to), files.linksOf(i), signal);
      const only = doubts && packed(unpacked(doubts).filter((path) => !linked.has(path)));
      if (only?.length) await copyFolder(from, to, { only, holes, signal });
      if (!doubts || !isLive) {
        await copyFolder(from, to, { checksum: !doubts && !isNew, holes, signal });
      }
      if (listing !== "") this.#bases.set(to, listing);
    }
  }

  /** Must be called when a copy is finished, changed or deleted. */
  forget(to: string): void {
    this.#bases.delete(to);
  }
}

/** Restores the hard links between copies that were made one by one. Nothing may write meanwhile. */
export async function linkParts(parts: readonly Mirrored[], signal: AbortSignal): Promise<void> {
  const [files, trees] = [await linkedFiles(parts, signal), parts.map(({ to }) => to)];
  for (const [i, tree] of trees.entries()) await ensureLinks(tree, trees, files.linksOf(i), signal);
}

async function linkedFiles(parts: readonly Mirrored[], signal: AbortSignal): Promise<LinkedFiles> {
  const files = new LinkedFiles();
  for (const [part, { from }] of parts.length > 1 ? parts.entries() : []) {
    const root = bytePath(from);
    await walk([root], { only: ["-links", "+1"], signal }, (entry) => {
      if (entry.path !== root) {
        files.add(entry, { part, path: `.${entry.path.slice(root.length)}` });
      }
    });
  }
  return files;
}
