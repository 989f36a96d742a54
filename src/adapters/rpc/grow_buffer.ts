/**
 * Collects bytes until they are taken. Small pieces are copied into one buffer, which starts at
 * `initialCapacity` and grows by doubling. Beyond `initialCapacity`, the buffer never grows to more
 * than twice the size of the data, even if a peer sends one byte at a time.
 */
export class GrowBuffer {
  #bytes: Uint8Array<ArrayBuffer>;
  #length = 0;

  constructor(readonly initialCapacity: number) {
    this.#bytes = new Uint8Array(0);
  }

  get length(): number {
    return this.#length;
  }

  /** Makes room for `n` more bytes and returns where they start in {@link buffer}. */
  reserve(n: number): number {
    const start = this.#length;
    const needed = start + n;
    if (needed > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(needed, start * 2, this.initialCapacity));
      grown.set(this.#bytes.subarray(0, start));
      this.#bytes = grown;
    }
    this.#length = needed;
    return start;
  }

  append(piece: Uint8Array): void {
    const start = this.reserve(piece.length);
    this.#bytes.set(piece, start);
  }

  /** The underlying memory; valid until the next reserve, append or take. */
  get buffer(): Uint8Array<ArrayBuffer> {
    return this.#bytes;
  }

  /**
   * Returns the collected bytes, and empties the buffer. Later appends do not change these bytes.
   * They use the rest of a small buffer, because allocating memory takes longer than a small write.
   */
  take(): Uint8Array<ArrayBuffer> {
    const taken = this.#bytes.subarray(0, this.#length);
    const isSmall = this.#bytes.buffer.byteLength <= this.initialCapacity;
    this.#bytes = isSmall ? this.#bytes.subarray(this.#length) : new Uint8Array(0);
    this.#length = 0;
    return taken;
  }

  /**
   * Discards the content, and keeps the memory for reuse unless it exceeds `keepCapacity` bytes.
   */
  clear(keepCapacity: number): void {
    this.#length = 0;
    if (this.#bytes.length > keepCapacity) this.#bytes = new Uint8Array(0);
  }
}
