/**
 * Keeps large files out of a freeze, on a disk that clones (XFS, Btrfs, new ZFS): they are cloned in
 * the freeze, and read after it. A clone has no name, so it cannot outlast its process. That
 * matters, because each write to a cloned file splits it further.
 */
import type { OpenFile } from "../files/open_file.ts";
import type { Row } from "./copy_index.ts";
import type { FoundEntry } from "./found_entry.ts";
import { baseOf, sendFile } from "./send_file.ts";
import type { Source } from "./source.ts";

/** A smaller file is read as fast as it is cloned. */
const MIN_BYTES = 4 * 1024 * 1024;
const MAX_CLONES = 500;

export class Clones {
  readonly #source: Source;
  readonly #taken: { entry: FoundEntry; file: OpenFile; base: Row | undefined }[] = [];

  constructor(source: Source) {
    this.#source = source;
  }

  [Symbol.dispose](): void {
    for (const { file } of this.#taken.splice(0)) file[Symbol.dispose]();
  }

  /** Returns whether the file was cloned, and so is left to {@link send}. */
  async maybeTake(entry: FoundEntry, original: OpenFile): Promise<boolean> {
    if (entry.status.size < MIN_BYTES || this.#taken.length >= MAX_CLONES) return false;
    const base = baseOf(this.#source, entry);
    if (!this.#standsAlone(entry, base)) return false;
    const file = this.#source.trees.spotOf(entry.names[0]!)?.folder.temporaryFile();
    if (!await file?.cloneFrom(original)) {
      file?.[Symbol.dispose]();
      return false;
    }
    this.#taken.push({ entry: { ...entry, isProven: false }, file: file!, base });
    return true;
  }

  async send(): Promise<void> {
    for (const { entry, file, base } of this.#taken) {
      await sendFile(this.#source, entry, { file, base, writesBack: false });
    }
    this[Symbol.dispose]();
  }

  /** Whether no order for another entry can change the file's base or its names. */
  #standsAlone({ names }: FoundEntry, base: Row | undefined): boolean {
    if (names.length > 1) return false;
    if (!base) return true;
    return base.path === names[0] && this.#source.index.namesOfCopy(base.copy).length === 1;
  }
}
