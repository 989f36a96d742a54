import { replaceFile } from "@/src/adapters/host/replace_file.ts";

const MAX_ENTRIES = 2_000;

/**
 * A small map that is kept in a JSON file. When the map is full, the entries that were set longest
 * ago are dropped. A missing or damaged file gives an empty map.
 */
export class SavedMap<Value> {
  readonly #path: string;
  #entries: Map<string, Value>;
  #writing = Promise.resolve();

  constructor(path: string) {
    this.#path = path;
    try {
      this.#entries = new Map(Object.entries(JSON.parse(Deno.readTextFileSync(path))));
    } catch {
      this.#entries = new Map();
    }
  }

  get all(): ReadonlyMap<string, Value> {
    return this.#entries;
  }

  set(key: string, value: Value): void {
    this.save(key, value).catch(() => {});
  }

  /** Like {@link set}, and resolves once the file has the entry. */
  save(key: string, value: Value): Promise<void> {
    this.#entries.delete(key);
    this.#entries.set(key, value);
    if (this.#entries.size > MAX_ENTRIES) {
      this.#entries = new Map([...this.#entries].slice(-MAX_ENTRIES));
    }
    return this.#writeInTurn();
  }

  /** Resolves once the file has lost the entry. */
  delete(key: string): Promise<void> {
    this.#entries.delete(key);
    return this.#writeInTurn();
  }

  #writeInTurn(): Promise<void> {
    const written = this.#writing.then(() => this.#write());
    this.#writing = written.catch(() => {});
    return written;
  }

  /** Resolves when all entries have been written to the file. */
  async close(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    const text = JSON.stringify(Object.fromEntries(this.#entries));
    await replaceFile(this.#path, text);
  }
}
