/**
 * A bounded set of items from untrusted sources. If a source has too many items, its oldest item is
 * evicted. If the set as a whole is too large, the oldest item of the source with the most items is
 * evicted. A flood from one source therefore evicts only that source's items, and there is always
 * room for a new source.
 */
export class BoundedBySource<T> {
  readonly #bySource = new Map<string, Set<T>>();
  readonly #sources = new Map<T, string>();

  constructor(readonly max: number, readonly maxPerSource: number) {}

  get size(): number {
    return this.#sources.size;
  }

  /** Adds `item` and returns the item that was evicted to make room, if any. */
  add(item: T, source: string): T | undefined {
    const own = this.#bySource.get(source) ?? new Set<T>();
    this.#bySource.set(source, own.add(item));
    this.#sources.set(item, source);
    const crowd = own.size > this.maxPerSource
      ? own
      : this.size > this.max
      ? this.#largest()
      : undefined;
    const victim = crowd?.values().next().value;
    if (victim !== undefined) this.delete(victim);
    return victim;
  }

  delete(item: T): boolean {
    const source = this.#sources.get(item);
    if (source === undefined) return false;
    this.#sources.delete(item);
    const own = this.#bySource.get(source);
    own?.delete(item);
    if (own?.size === 0) this.#bySource.delete(source);
    return true;
  }

  values(): T[] {
    return [...this.#sources.keys()];
  }

  #largest(): Set<T> | undefined {
    let largest: Set<T> | undefined;
    for (const crowd of this.#bySource.values()) {
      if (!largest || crowd.size > largest.size) largest = crowd;
    }
    return largest;
  }
}
