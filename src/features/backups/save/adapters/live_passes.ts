/**
 * The state that the live passes of a backup leave for its final snapshot. Above all, that is a
 * watch of the changed paths, with which the final snapshot can be a patch.
 */
import { dirname, resolve } from "node:path";
import { maybeJson } from "@/src/base/parse_json.ts";
import { bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { Outcome, Source } from "./restic_backup.ts";
import { Watch } from "@/src/features/volumes/freeze/adapters/change_watch.ts";

/** Another pass over many files is not worth its time if less than this has changed. */
const FEW_BYTES = 128 * 1024 * 1024;
/** After this many failed patches, the next attempt at the final snapshot reads all files. */
const MAX_PATCHES = 3;

/** The absolute path that a line of restic's errors is about, if it names one. */
function failedPathIn(line: string, source: Source): string | undefined {
  const error = maybeJson(line) as { item?: unknown } | null;
  if (typeof error?.item !== "string") return undefined;
  let path = resolve(`${source.top}/`, error.item);
  // A name that is not UTF-8 is lost in JSON, so its whole folder counts as failed.
  while (path.includes("\ufffd")) path = dirname(path);
  return path;
}

export class LivePasses {
  /** The id of the last pass's snapshot. Empty before the first pass. */
  parent = "";
  /** The bytes that all passes have added to the repository. */
  added = 0;
  /** Records the changes since just before the last snapshot. */
  #watch: Watch | undefined;
  /** How often the watch was handed out for a patch. */
  #patches = 0;

  /**
   * Starts the watch for the next pass. `needsWatch` starts one even for data with few files, which
   * otherwise gets none.
   */
  async startWatch(
    source: Source,
    { needsWatch, signal }: { readonly needsWatch: boolean; readonly signal: AbortSignal },
  ): Promise<Watch | undefined> {
    this.close();
    // A watch would report the backup's own writes to the repository.
    const containsRepository = Boolean(source.skipped?.length);
    this.#watch = containsRepository
      ? undefined
      : await Watch.maybeStart(source.folders, signal, needsWatch);
    return this.#watch;
  }

  /** Takes one more snapshot. `save` runs restic, and must pass on each line of its errors. */
  async run(
    source: Source,
    save: (onError: (line: string) => void) => Promise<Outcome>,
  ): Promise<void> {
    const watch = this.#watch;
    let hasNamedPaths = false;
    const { saved, unread } = await save((line) => {
      const path = failedPathIn(line, source);
      if (path === undefined) return;
      // The snapshot lacks this path, so the final snapshot must read it.
      watch?.addNotice(bytePath(path), "changed");
      hasNamedPaths = true;
    });
    // If restic has not said which paths are missing, the final snapshot must read all files.
    if (unread.length > 0 && !hasNamedPaths) this.close();
    this.parent = saved.snapshot;
    this.added += saved.added;
  }

  /** Whether so little has changed since the last pass that none must follow. False if unknown. */
  async isLittleLeft(signal: AbortSignal): Promise<boolean> {
    const changes = await this.#watch?.changes(signal, { trustsTimes: true });
    if (!changes) return false;
    return changes.entries.values().reduce((sum, { size }) => sum + size, 0) < FEW_BYTES;
  }

  /** The watch, if it still records all changes of these folders. */
  watchOn(folders: readonly string[]): Watch | undefined {
    const watch = this.#watch;
    return watch?.isOpen && watch.paths.join("\0") === folders.join("\0") ? watch : undefined;
  }

  /**
   * Hands out the watch for one attempt at a patch. Undefined unless the watch has recorded all
   * changes of these folders since the snapshot `parent`.
   */
  takeWatch(parent: string, folders: readonly string[]): Watch | undefined {
    const watch = this.watchOn(folders);
    if (parent !== this.parent || !watch) return undefined;
    this.#patches++;
    return this.#patches <= MAX_PATCHES ? watch : undefined;
  }

  close(): void {
    this.#watch?.close();
  }
}
