/**
 * Splits a JSON list of objects into the objects' texts while the list arrives in chunks. restic's
 * list of snapshots can be too long to hold as one text.
 */

/**
 * Some versions of restic print notes or progress around the list, which begins a line. An empty
 * list is `[]` or `null`.
 */
const START = /\n(\[\{|\[\]|null)/;
const LONGEST_START = "\nnull".length;
const QUOTE = '"'.charCodeAt(0);
const BACKSLASH = "\\".charCodeAt(0);
const OPEN = "{".charCodeAt(0);
const CLOSE = "}".charCodeAt(0);
const LIST_END = "]".charCodeAt(0);

/** Holds only the object that has not ended yet. */
export class JsonListSplitter {
  readonly #decoder = new TextDecoder();
  /** Where the text so far ends, relative to the list. */
  #place: "before" | "inside" | "after" = "before";
  /**
   * Before the list: the last characters, which may begin it. Inside: the unfinished object. The
   * first value lets `START` match in the first line.
   */
  #rest = "\n";
  /** How many braces are open. It is 0 between two objects of the list. */
  #depth = 0;
  #isQuoted = false;
  #isEscaped = false;

  /** Whether the end of the list has arrived. */
  get isComplete(): boolean {
    return this.#place === "after";
  }

  /** The length of the object that has not ended yet. */
  get heldChars(): number {
    return this.#rest.length;
  }

  /** Takes the next chunk, and returns the JSON of each object that the chunk completes. */
  take(bytes: Uint8Array): string[] {
    const chunk = this.#decoder.decode(bytes, { stream: true });
    const text = this.#place === "before" ? this.#afterStart(chunk) : chunk;
    return this.#place === "inside" ? this.#objectsIn(text) : [];
  }

  /** Looks for the list's start. Returns the text after its `[`, or nothing if it has not begun. */
  #afterStart(chunk: string): string {
    const text = this.#rest + chunk;
    const start = START.exec(text);
    if (!start) {
      this.#rest = text.slice(-LONGEST_START);
      return "";
    }
    this.#rest = "";
    const hasObjects = start[1] === "[{";
    this.#place = hasObjects ? "inside" : "after";
    return text.slice(start.index + "\n[".length);
  }

  #objectsIn(text: string): string[] {
    const objects: string[] = [];
    // Where the present object begins in `text`. It stays 0 if the object began in an earlier
    // chunk.
    let start = 0;
    for (let at = 0; at < text.length && this.#place === "inside"; at++) {
      const code = text.charCodeAt(at);
      if (this.#isPartOfString(code)) continue;
      if (code === LIST_END && this.#depth === 0) {
        this.#place = "after";
      } else if (code === OPEN) {
        if (this.#depth === 0) start = at;
        this.#depth++;
      } else if (code === CLOSE) {
        this.#depth--;
        if (this.#depth !== 0) continue;
        objects.push(this.#rest + text.slice(start, at + 1));
        this.#rest = "";
      }
    }
    if (this.#depth > 0) this.#rest += text.slice(start);
    return objects;
  }

  /** Follows quotes and escapes, because brackets inside a string are only text. */
  #isPartOfString(code: number): boolean {
    if (this.#isEscaped) {
      this.#isEscaped = false;
      return true;
    }
    if (code === BACKSLASH) {
      this.#isEscaped = true;
      return true;
    }
    if (code === QUOTE) {
      this.#isQuoted = !this.#isQuoted;
      return true;
    }
    return this.#isQuoted;
  }
}
