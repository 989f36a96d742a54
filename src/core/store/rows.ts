/**
 * Holds the newest version of one object. Indexes refer to the row, so an update only touches the
 * indexes whose keys it changes. In a large store, each look-up misses the processor's cache.
 */
export interface Row<T> {
  object: T;
}

export function objectsIn<T>(rows: Iterable<Row<T>>): Iterable<T> {
  return new ObjectIterator(rows[Symbol.iterator]());
}

/** Not a generator, which takes up to twice as long. */
class ObjectIterator<T> implements IterableIterator<T> {
  readonly #rows: Iterator<Row<T>>;

  constructor(rows: Iterator<Row<T>>) {
    this.#rows = rows;
  }

  next(): IteratorResult<T> {
    const step = this.#rows.next();
    return step.done ? step : { value: step.value.object, done: false };
  }

  [Symbol.iterator](): this {
    return this;
  }
}

/** Finds objects by a key that several of them may have. */
export class RowIndex<T> {
  readonly #rows = new Map<string, Set<Row<T>>>();

  /** The objects with this key, in the order in which they got it. */
  get(key: string): Iterable<T> {
    const rows = this.#rows.get(key);
    return rows ? objectsIn(rows) : [];
  }

  keys(): Iterable<string> {
    return this.#rows.keys();
  }

  /** Follows the change of a row that has at most one key. */
  changeKey(row: Row<T>, before: string | undefined, after: string | undefined): void {
    if (before === after) return;
    if (before) this.#drop(before, row);
    if (after) this.#add(after, row);
  }

  /** Follows the change of a row that has any number of keys. */
  changeKeys(row: Row<T>, before: readonly string[] = [], after: readonly string[] = []): void {
    if (before.length === after.length && before.every((key, i) => key === after[i])) return;
    const kept = new Set(after);
    for (const key of before) if (!kept.has(key)) this.#drop(key, row);
    for (const key of after) this.#add(key, row);
  }

  #add(key: string, row: Row<T>): void {
    const rows = this.#rows.get(key);
    if (rows) rows.add(row);
    else this.#rows.set(key, new Set([row]));
  }

  #drop(key: string, row: Row<T>): void {
    const rows = this.#rows.get(key);
    rows?.delete(row);
    if (rows?.size === 0) this.#rows.delete(key);
  }
}
