import { createHash } from "node:crypto";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { readPieces } from "./pieces.ts";
import { Upload } from "./upload.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

/** Maximum number of open uploads, including interrupted ones. */
const MAX_UPLOADS = 64;
/** An interrupted upload can be continued for this long. */
const KEEP_UPLOAD_MS = 60 * 60_000;
/** An upload that has been idle for this long may be dropped to make room for a new upload. */
const IDLE_MS = 60_000;
/** Disk space that is reserved for the node's other programs; images must not use it. */
const MIN_FREE_BYTES = 256 * 1024 * 1024;

/**
 * Stores image blobs on this node's disk. Each blob is stored once, in a file named after its
 * digest. An upload goes to a temporary file and is hashed on the way. The file gets its final name
 * when it is complete and its digest is right.
 */
export class BlobStore {
  readonly #folder: string;
  readonly #freeBytes: (path: string) => number;
  readonly #now: () => number;
  readonly #onFull: () => void;
  readonly #onDamaged: (digest: string) => void;
  readonly #uploads = new Map<string, Upload>();
  /**
   * The time when the number of open uploads last rose from zero to one. Meaningless while no
   * upload is open.
   */
  #busySinceMs = 0;
  /** Complete uploads that are still being written to disk, by digest. */
  readonly #ending = new Map<string, Promise<void>>();

  /**
   * `freeBytes` returns the free space on the disk that contains `path`. `onFull` is called when an
   * upload fails for lack of space, and `onDamaged` after a damaged file has been deleted.
   */
  constructor(
    folder: string,
    freeBytes: (path: string) => number,
    now: () => number = Date.now,
    onFull: () => void = () => {},
    onDamaged: (digest: string) => void = () => {},
  ) {
    this.#onFull = onFull;
    this.#onDamaged = onDamaged;
    this.#folder = folder;
    this.#freeBytes = freeBytes;
    this.#now = now;
  }

  /**
   * Creates the folders, and removes the unfinished uploads of an earlier process. Their folder
   * stays, because a full disk would have no room to make it again.
   */
  async open(): Promise<void> {
    const uploads = `${this.#folder}/uploads`;
    await Deno.mkdir(uploads, { recursive: true, mode: 0o700 });
    await Deno.mkdir(`${this.#folder}/sha256`, { recursive: true, mode: 0o700 });
    for await (const { name } of Deno.readDir(uploads)) {
      await Deno.remove(`${uploads}/${name}`).catch(() => {});
    }
  }

  /**
   * Size of the file; undefined if it is not on this node. The caller may go on to rely on the
   * file. This method therefore also resets the file's age, so that the next {@link sweep} keeps
   * the file.
   */
  async size(digest: string): Promise<number | undefined> {
    if (!isDigest(digest)) return undefined;
    await this.#ending.get(digest)?.catch(() => {});
    try {
      const path = this.#path(digest);
      const { size } = await Deno.stat(path);
      const now = new Date(this.#now());
      await Deno.utime(path, now, now);
      return size;
    } catch {
      return undefined;
    }
  }

  /** Whether the file exists. Unlike {@link size}, this does not reset the file's age. */
  async has(digest: string): Promise<boolean> {
    return isDigest(digest) && await Deno.stat(this.#path(digest)).then(() => true, () => false);
  }

  /**
   * The file's bytes from `offset` up to, but not including, `end`. The pieces share one buffer, so
   * each is only valid until the next one is requested. If the whole file is read, it is checked
   * against its digest before the last piece is yielded, and deleted if it does not match.
   * @throws FleetError not-found; unavailable if the file is damaged; invalid for a bad `digest`
   */
  async *read(digest: string, offset = 0, end = Infinity): AsyncGenerator<Uint8Array> {
    if (!isDigest(digest)) throw new FleetError("invalid", `"${digest}" is not a digest`);
    let file: Deno.FsFile;
    try {
      file = await Deno.open(this.#path(digest));
    } catch {
      throw new FleetError("not-found", `${digest} is not on this node`);
    }
    try {
      const info = await file.stat();
      if (offset > 0) await file.seek(offset, Deno.SeekMode.Start);
      const pieces = readPieces(file, end - offset);
      const mustCheck = offset === 0 && end >= info.size;
      yield* mustCheck ? this.#checked(pieces, digest, info) : pieces;
    } finally {
      file.close();
    }
  }

  /**
   * Begins an upload and returns its id.
   * @throws FleetError unavailable if too many uploads run
   */
  async begin(): Promise<string> {
    await this.#dropOld();
    if (this.#uploads.size >= MAX_UPLOADS) await this.#dropIdle();
    if (this.#uploads.size >= MAX_UPLOADS) {
      throw new FleetError("unavailable", `${MAX_UPLOADS} uploads run already; try again`);
    }
    const id = crypto.randomUUID();
    const upload = await Upload.begin(`${this.#folder}/uploads/${id}`, {
      now: this.#now,
      checkSpace: () => this.#checkSpace(),
    });
    if (this.#uploads.size === 0) this.#busySinceMs = this.#now();
    this.#uploads.set(id, upload);
    return id;
  }

  /** Bytes that an upload has received; undefined if the upload does not exist. */
  uploaded(id: string): number | undefined {
    return this.#uploads.get(id)?.size;
  }

  /**
   * Adds bytes to an upload and returns its new size. After a failure, the upload can be continued
   * from {@link uploaded}, except if the disk is full.
   * @throws FleetError not-found; conflict for a second writer, or if the disk is full
   */
  async append(id: string, bytes: AsyncIterable<Uint8Array>): Promise<number> {
    const upload = this.#find(id);
    if (upload.isBusy) throw new FleetError("conflict", "another request writes to this upload");
    try {
      await upload.append(bytes);
      return upload.size;
    } catch (error) {
      const isFull = error instanceof DiskFullError || /os error 28/.test(messageOf(error));
      if (!isFull) throw error;
      // Remove the upload to free its disk space for other programs. The upload could not be
      // resumed anyway, because its last chunk may be only partly written.
      await this.abandon(id);
      this.#onFull();
      throw new DiskFullError();
    }
  }

  /**
   * Ends an upload, and stores its bytes under their digest. Returns the digest.
   * @throws FleetError invalid if the bytes do not match `digest`; the upload is then removed
   */
  async finish(id: string, digest?: string): Promise<string> {
    const upload = this.#find(id);
    this.#uploads.delete(id);
    try {
      const found = upload.digest();
      if (digest !== undefined && found !== digest) {
        throw new FleetError(
          "invalid",
          `digest mismatch: ${digest} was announced, but the ${upload.size} bytes have ${found}`,
        );
      }
      const ending = upload.storeAs(this.#path(found));
      this.#ending.set(found, ending);
      await ending.finally(() => this.#ending.delete(found));
      return found;
    } finally {
      await upload.discard();
    }
  }

  /** Ends an upload without storing anything. */
  async abandon(id: string): Promise<void> {
    const upload = this.#uploads.get(id);
    this.#uploads.delete(id);
    await upload?.discard();
  }

  /**
   * Yields an upload's bytes from its beginning, and waits for further ones until the upload ends.
   * The pieces share one buffer, as in {@link read}.
   * @throws FleetError not-found; unavailable if the upload fails or is abandoned
   */
  async *follow(id: string): AsyncGenerator<Uint8Array> {
    yield* this.#find(id).follow();
  }

  /**
   * Stores bytes under their digest. Without `digest`, any bytes are accepted.
   * @throws FleetError as {@link begin}, {@link append} and {@link finish}
   */
  async put(digest: string | undefined, bytes: AsyncIterable<Uint8Array>): Promise<void> {
    const id = await this.begin();
    try {
      await this.append(id, bytes);
      await this.finish(id, digest);
    } finally {
      await this.abandon(id);
    }
  }

  /**
   * Removes the files that are older than `minAgeMs` and not in `keep`. Returns the freed bytes.
   * While uploads are open, files stored since those uploads began are kept too, because they may
   * belong to the same push.
   */
  async sweep(keep: ReadonlySet<string>, minAgeMs: number): Promise<number> {
    await this.#dropOld();
    const oldMs = Math.min(
      this.#now() - minAgeMs,
      this.#uploads.size > 0 ? this.#busySinceMs : Infinity,
    );
    let freed = 0;
    for await (const { name } of Deno.readDir(`${this.#folder}/sha256`)) {
      const path = `${this.#folder}/sha256/${name}`;
      if (keep.has(`sha256:${name}`)) continue;
      try {
        const { size, mtime, nlink } = await Deno.stat(path);
        if ((mtime?.getTime() ?? 0) > oldMs) continue;
        await Deno.remove(path);
        // Removing a file frees no space if it has another link, as in the engine's store.
        if (nlink === 1) freed += size;
      } catch {
        // Ignore the error. Either the file is already gone, or the next sweep tries again.
      }
    }
    return freed;
  }

  async close(): Promise<void> {
    for (const id of [...this.#uploads.keys()]) await this.abandon(id);
  }

  /** Passes on the pieces of a whole file. @throws FleetError unavailable if it is damaged */
  async *#checked(
    pieces: AsyncIterable<Uint8Array>,
    digest: string,
    file: Deno.FileInfo,
  ): AsyncGenerator<Uint8Array> {
    const hash = createHash("sha256");
    let left = file.size;
    let last: Uint8Array | undefined;
    for await (const piece of pieces) {
      hash.update(piece);
      left -= piece.length;
      if (left > 0) yield piece;
      else last = piece;
    }
    if (`sha256:${hash.digest("hex")}` !== digest) {
      // Another reader may have found the damage first, and the file may be replaced already.
      const current = await Deno.stat(this.#path(digest)).catch(() => undefined);
      if (current?.ino === file.ino) {
        await Deno.remove(this.#path(digest)).then(() => this.#onDamaged(digest), () => {});
      }
      const problem = `${digest} was damaged on the disk of ${Deno.hostname()}, and is deleted`;
      throw new FleetError("unavailable", `${problem}: try again to get it from another node`);
    }
    if (last) yield last;
  }

  async #dropOld(): Promise<void> {
    for (const [id, { touchedMs, isBusy }] of [...this.#uploads]) {
      if (!isBusy && this.#now() - touchedMs > KEEP_UPLOAD_MS) await this.abandon(id);
    }
  }

  /** Drops the least recently used upload if it has been idle for more than {@link IDLE_MS}. */
  async #dropIdle(): Promise<void> {
    const [oldest] = [...this.#uploads].filter(([, { isBusy }]) => !isBusy)
      .sort(([, a], [, b]) => a.touchedMs - b.touchedMs);
    if (oldest && this.#now() - oldest[1].touchedMs > IDLE_MS) await this.abandon(oldest[0]);
  }

  #checkSpace(): void {
    if (this.#freeBytes(this.#folder) < MIN_FREE_BYTES) throw new DiskFullError();
  }

  #find(id: string): Upload {
    const upload = this.#uploads.get(id);
    if (!upload) throw new FleetError("not-found", "this upload has ended; begin a new one");
    return upload;
  }

  #path(digest: string): string {
    return `${this.#folder}/sha256/${digest.slice("sha256:".length)}`;
  }
}

class DiskFullError extends FleetError {
  constructor() {
    // Use the kind "conflict". With "unavailable", engines would retry the push in vain.
    super("conflict", `the disk of ${Deno.hostname()} is full: no space is left for images`);
  }
}
