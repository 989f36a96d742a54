/**
 * The count is zero-padded to this width, so that a new count overwrites the old one completely.
 */
const DIGITS = 20;

/**
 * Stores the number of confirmed transactions in a file beside the database. If the database's own
 * count is lower, transactions have been lost. SQLite cannot detect such a loss: if the write-ahead
 * log was damaged or lost, or an old copy was restored, SQLite opens an older state that looks
 * complete.
 *
 * The mark is written after the transaction, without a sync. After a power loss the mark can be too
 * low, so that missing transactions go unnoticed. It is never too high.
 */
export class WriteMark {
  readonly #file: Deno.FsFile;
  readonly #bytes = new Uint8Array(DIGITS + 1);

  private constructor(file: Deno.FsFile) {
    this.#file = file;
    this.#bytes[DIGITS] = 10;
  }

  /** The path of the mark for the database at `path`. */
  static pathOf(path: string): string {
    return `${path}-mark`;
  }

  static open(path: string): WriteMark {
    const file = Deno.openSync(WriteMark.pathOf(path), {
      read: true,
      write: true,
      create: true,
      mode: 0o600,
    });
    // Damage can leave a longer file, which no new count would overwrite completely.
    if (file.statSync().size > DIGITS + 1) file.truncateSync(0);
    return new WriteMark(file);
  }

  /** The stored count; undefined if the file is empty or damaged. */
  read(): number | undefined {
    const bytes = new Uint8Array(DIGITS + 2);
    this.#file.seekSync(0, Deno.SeekMode.Start);
    const length = this.#file.readSync(bytes) ?? 0;
    const text = new TextDecoder().decode(bytes.subarray(0, length));
    const count = /^\d{20}\n$/.test(text) ? Number(text) : undefined;
    return count !== undefined && Number.isSafeInteger(count) ? count : undefined;
  }

  /**
   * Stores the transaction count. Never throws: the transaction is already on disk, so a failure
   * here must not make it appear to have failed.
   */
  write(count: number): void {
    let rest = count;
    for (let i = DIGITS - 1; i >= 0; i--) {
      this.#bytes[i] = 48 + rest % 10;
      rest = Math.floor(rest / 10);
    }
    try {
      this.#file.seekSync(0, Deno.SeekMode.Start);
      this.#file.writeSync(this.#bytes);
    } catch {
      // Ignore the failure. The file keeps its old, lower count, so a loss of the newer
      // transactions may go unnoticed.
    }
  }

  close(): void {
    this.#file.close();
  }
}
