export interface LineLimit {
  /**
   * The most characters to buffer while waiting for the end of a line. The limit only bounds
   * memory: it is checked on the unfinished line after each chunk, so a complete line can be
   * longer.
   */
  readonly maxChars: number;
  /**
   * Either a function that builds the error for a line over the limit, or "cut" to truncate the
   * line instead. Only text that people read may be cut: a parser would take the rest for the whole.
   */
  readonly tooLong: (() => Error) | "cut";
}

/**
 * Splits UTF-8 that arrives in chunks of any size into lines. Only "\n" ends a line, and it is
 * removed; a "\r" before it stays. Empty lines are kept.
 */
export class LineSplitter {
  readonly #limit: LineLimit;
  readonly #decoder = new TextDecoder();
  /** The start of a line that has not ended yet. */
  #rest = "";
  #isCut = false;

  constructor(limit: LineLimit) {
    this.#limit = limit;
  }

  /**
   * Takes the next chunk, `bytes`, and returns the lines that it completes.
   * @throws the error from `tooLong`; the long line is discarded
   */
  take(bytes: Uint8Array): string[] {
    // Only the new text is searched, so a line of many chunks takes linear time.
    const lines = this.#decoder.decode(bytes, { stream: true }).split("\n");
    lines[0] = this.#isCut ? this.#rest : this.#rest + lines[0];
    if (lines.length > 1) this.#isCut = false;
    this.#rest = lines.pop()!;
    if (this.#rest.length > this.#limit.maxChars) this.#overflow();
    return lines;
  }

  /** Call this after the last chunk. Returns the last line if it has no "\n", or else no line. */
  end(): string[] {
    const last = this.#isCut ? this.#rest : this.#rest + this.#decoder.decode();
    return last === "" ? [] : [last];
  }

  #overflow(): void {
    const { maxChars, tooLong } = this.#limit;
    this.#isCut = true;
    this.#rest = tooLong === "cut" ? this.#rest.slice(0, maxChars) : "";
    if (tooLong !== "cut") throw tooLong();
  }
}

/**
 * Yields the lines of `chunks`, including a last line without "\n". An early stop or an error
 * cancels the source. Each line costs a promise, so hot paths use {@link LineSplitter} directly.
 * @throws the error from `tooLong`, or the source's error
 */
export async function* readLines(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  limit: LineLimit,
): AsyncGenerator<string> {
  const splitter = new LineSplitter(limit);
  for await (const bytes of chunks) {
    for (const line of splitter.take(bytes)) yield line;
  }
  yield* splitter.end();
}

/** A line of a text file ends in LF, CRLF or CR, as in YAML. This writes each end as LF. */
export const withLineFeeds = (text: string): string => text.replaceAll(/\r\n?/g, "\n");
