/**
 * Shortens a list of files to fetch. A folder of which nothing is left out is named once, in place
 * of all paths inside it.
 */
import { type Entry, folderFacts, type Folders } from "./entries.ts";
import { isStrictlyWithin } from "../../disks/adapters/byte_paths.ts";

/** Builds the shortest list of paths from a listing that has each folder before its entries. */
export class WantedPaths {
  readonly #wanted: string[] = [];
  readonly #partial: Folders = {};
  /** The folders around the current entry, with the index in `#wanted` at which each begins. */
  readonly #openFolders: { folder: Entry; firstWanted: number }[] = [];

  /** Closes the folders that the listing has left when it reaches `path`. */
  advanceTo(path: string): void {
    const open = this.#openFolders;
    while (open.length > 0 && !isStrictlyWithin(path, open.at(-1)!.folder.path)) {
      this.#closeFolder();
    }
  }

  addFolder(folder: Entry): void {
    this.#openFolders.push({ folder, firstWanted: this.#wanted.length });
  }

  addFile(path: string): void {
    this.#wanted.push(path);
  }

  /** The current entry is not fetched, so no folder around it can be fetched whole. */
  leaveOut(): void {
    for (const { folder } of this.#openFolders) this.#partial[folder.path] ??= folderFacts(folder);
  }

  finish(): { readonly wanted: readonly string[]; readonly partial: Folders } {
    while (this.#openFolders.length > 0) this.#closeFolder();
    return { wanted: this.#wanted, partial: this.#partial };
  }

  /** The path of a whole folder takes the place of all paths inside it. */
  #closeFolder(): void {
    const { folder, firstWanted } = this.#openFolders.pop()!;
    if (!this.#partial[folder.path]) this.#wanted.splice(firstWanted, Infinity, folder.path);
  }
}
