/** Keeps a few values for a short time, so that the requests of one command share their work. */
export class Recent<Value> {
  readonly #keepMs: number;
  readonly #maxValues: number;
  /** The oldest comes first. */
  readonly #kept = new Map<string, { value: Value; timer: ReturnType<typeof setTimeout> }>();

  constructor({ keepMs, maxValues }: { readonly keepMs: number; readonly maxValues: number }) {
    this.#keepMs = keepMs;
    this.#maxValues = maxValues;
  }

  keep(key: string, value: Value): void {
    this.take(key);
    if (this.#kept.size >= this.#maxValues) this.take(this.#kept.keys().next().value!);
    const timer = setTimeout(() => this.take(key), this.#keepMs);
    Deno.unrefTimer(timer);
    this.#kept.set(key, { value, timer });
  }

  /** Returns the value, and forgets it. */
  take(key: string): Value | undefined {
    const kept = this.#kept.get(key);
    this.#kept.delete(key);
    clearTimeout(kept?.timer);
    return kept?.value;
  }

  /** The kept value, or else the result of `read`, which is then kept. */
  async getOrRead(key: string, read: () => Promise<Value>): Promise<Value> {
    const kept = this.#kept.get(key);
    if (kept) return kept.value;
    const value = await read();
    this.keep(key, value);
    return value;
  }
}
