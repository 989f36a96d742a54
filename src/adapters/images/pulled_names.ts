const MAX_NAMES = 2_000;

/** Stores in a file the names of pulled images, each with the time of its last pull. */
export class PulledNames {
  readonly #path: string;
  #names: Map<string, number>;
  #writing = Promise.resolve();

  constructor(path: string) {
    this.#path = path;
    try {
      this.#names = new Map(Object.entries(JSON.parse(Deno.readTextFileSync(path))));
    } catch {
      // A node without the file has no record of pulls, so its cleanups remove no image.
      this.#names = new Map();
    }
  }

  get all(): ReadonlyMap<string, number> {
    return this.#names;
  }

  add(name: string, nowMs: number): void {
    this.#names.delete(name);
    this.#names.set(name, nowMs);
    if (this.#names.size > MAX_NAMES) this.#names = new Map([...this.#names].slice(-MAX_NAMES));
    this.#writing = this.#writing.then(() => this.#write()).catch(() => {});
  }

  /** Resolves when the file has all names. */
  async close(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    const text = JSON.stringify(Object.fromEntries(this.#names));
    await Deno.writeTextFile(`${this.#path}.new`, text, { mode: 0o600 });
    await Deno.rename(`${this.#path}.new`, this.#path);
  }
}
