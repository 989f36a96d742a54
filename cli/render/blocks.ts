/**
 * Builds `--pretty` output: lines of `Name:\tvalue`, indented by one space per level. A line is
 * omitted if it has no value, and a block is omitted if it has no lines.
 */
export class Blocks {
  readonly #lines: string[] = [];
  constructor(readonly depth = 0) {}

  line(name: string, value: string | number | boolean | undefined | null): this {
    if (value === undefined || value === null || value === "") return this;
    this.#lines.push(`${" ".repeat(this.depth)}${name}:\t${value}`);
    return this;
  }

  /** Adds a line without a name, indented like the block's other lines. */
  text(line: string): this {
    this.#lines.push(`${" ".repeat(this.depth)}${line}`);
    return this;
  }

  block(name: string, fill: (inner: Blocks) => void): this {
    const inner = new Blocks(this.depth + 1);
    fill(inner);
    if (inner.#lines.length > 0) {
      this.#lines.push(`${" ".repeat(this.depth)}${name}:`, ...inner.#lines);
    }
    return this;
  }

  /**
   * Adds a block with a line `- key=value` per entry, sorted by key. An empty value gives `- key`.
   */
  pairs(name: string, record: Readonly<Record<string, string>> | null | undefined): this {
    return this.block(name, (inner) => {
      for (const [key, value] of Object.entries(record ?? {}).sort(([a], [b]) => a < b ? -1 : 1)) {
        inner.text(value === "" ? `- ${key}` : `- ${key}=${value}`);
      }
    });
  }

  toString(): string {
    return this.#lines.map((line) => `${line}\n`).join("");
  }
}
