import { createHash, type Hash } from "node:crypto";
import { writeAll } from "@/src/base/duplex.ts";
import { FleetError } from "@/src/base/errors.ts";
import { largePieces, READ_BYTES } from "./pieces.ts";

/**
 * Size in bytes of each write to an upload's file. Engines send chunks of only 32 KiB. The chunks
 * are batched, because every write wakes an I/O thread, and also wakes the readers that stream the
 * upload to other nodes.
 */
const WRITE_BYTES = 1024 * 1024;
/**
 * An upload is synced to disk in the background each time it has grown by this many bytes.
 * Otherwise a push would have to wait at the end while every node syncs the whole layer.
 */
const SYNC_BYTES = 16 * 1024 * 1024;
/** The free space is checked each time an upload has grown by this many bytes. */
const CHECK_SPACE_BYTES = 64 * 1024 * 1024;

export interface UploadOptions {
  readonly now: () => number;
  /** Throws if the disk has no space left for images. */
  readonly checkSpace: () => void;
}

/** A file that is still arriving. Its bytes are hashed as they arrive, and can already be read. */
export class Upload {
  /** Bytes that have arrived. */
  size = 0;
  /** When the upload began, or when bytes last arrived. */
  touchedMs: number;
  /** True while a request writes to the upload. */
  isBusy = false;
  readonly #path: string;
  readonly #file: Deno.FsFile;
  readonly #options: UploadOptions;
  readonly #hash: Hash = createHash("sha256");
  /** How the upload ended; undefined while more bytes can arrive. */
  #end: "whole" | "abandoned" | undefined;
  /** Wakes the readers that follow the upload. */
  readonly #followers = new Set<() => void>();

  private constructor(path: string, file: Deno.FsFile, options: UploadOptions) {
    this.#path = path;
    this.#file = file;
    this.#options = options;
    this.touchedMs = options.now();
  }

  /** Creates an empty file at `path`. */
  static async begin(path: string, options: UploadOptions): Promise<Upload> {
    const file = await Deno.open(path, { createNew: true, write: true, mode: 0o600 });
    return new Upload(path, file, options);
  }

  /** Adds bytes. After a failure, more bytes can be added, but {@link follow} fails. */
  async append(bytes: AsyncIterable<Uint8Array>): Promise<void> {
    this.isBusy = true;
    try {
      await this.#write(bytes);
    } catch (error) {
      // The engine may never resume this upload, so its readers must not wait for it.
      this.#close("abandoned");
      throw error;
    } finally {
      this.isBusy = false;
    }
  }

  /** The digest of all bytes. No more bytes can be added after this call. */
  digest(): string {
    return `sha256:${this.#hash.digest("hex")}`;
  }

  /** Writes the file to disk, and gives it the name `path`. Call {@link discard} afterwards. */
  async storeAs(path: string): Promise<void> {
    // Let the readers in {@link follow} finish before the sync, so that other nodes can write their
    // copies to disk in parallel.
    this.#close("whole");
    await this.#file.syncData();
    await Deno.rename(this.#path, path);
  }

  /** Closes the file, and removes it unless it was stored. */
  async discard(): Promise<void> {
    this.#close("abandoned");
    this.#file.close();
    await Deno.remove(this.#path).catch(() => {});
  }

  /**
   * Yields the bytes from the beginning, and waits for further ones until the upload ends. The
   * pieces share one buffer, so each is only valid until the next one is requested.
   * @throws FleetError unavailable if the upload fails or is discarded
   */
  async *follow(): AsyncGenerator<Uint8Array> {
    using file = await Deno.open(this.#path);
    const buffer = new Uint8Array(READ_BYTES);
    for (let at = 0;;) {
      if (at < this.size) {
        const count = await file.read(buffer.subarray(0, this.size - at));
        if (count === null) throw new FleetError("unavailable", "a part of the upload is lost");
        at += count;
        yield buffer.subarray(0, count);
      } else if (this.#end === "whole") return;
      else if (this.#end) throw new FleetError("unavailable", "the upload was given up");
      else await new Promise<void>((resolve) => this.#followers.add(resolve));
    }
  }

  async #write(bytes: AsyncIterable<Uint8Array>): Promise<void> {
    let syncing: Promise<void> | undefined;
    let checked = -Infinity;
    let synced = this.size;
    try {
      for await (const piece of largePieces(bytes, WRITE_BYTES)) {
        if (this.size - checked > CHECK_SPACE_BYTES) {
          checked = this.size;
          this.#options.checkSpace();
        }
        // Hash the piece while another thread writes it.
        const writing = writeAll(this.#file, piece);
        this.#hash.update(piece);
        await writing;
        this.#grow(piece.length);
        if (syncing || this.size - synced < SYNC_BYTES) continue;
        synced = this.size;
        syncing = syncEarly(this.#path).then(() => syncing = undefined);
      }
    } finally {
      await syncing;
    }
  }

  #grow(bytes: number): void {
    this.size += bytes;
    this.touchedMs = this.#options.now();
    this.#wakeFollowers();
  }

  #close(how: "whole" | "abandoned"): void {
    this.#end ??= how;
    this.#wakeFollowers();
  }

  #wakeFollowers(): void {
    for (const wake of this.#followers) wake();
    this.#followers.clear();
  }
}

/**
 * Syncs the file while the upload is still running. Opens a second handle, because Deno serializes
 * all calls on one handle, so a sync would block the writes.
 */
async function syncEarly(path: string): Promise<void> {
  try {
    using file = await Deno.open(path);
    await file.syncData();
  } catch {
    // Ignore the error. If the disk is failing, the final sync of the upload will report it.
  }
}
