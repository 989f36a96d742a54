import { assert } from "./assert.ts";

interface PoolOptions {
  /** The most items that are under way at once. */
  readonly limit: number;
  /** No item starts after an abort. The pool does not reject for it, and cancels no work. */
  readonly signal?: AbortSignal;
  /**
   * `stop`, the default, starts no further item and rejects at once; work that is under way goes
   * on. `continue` runs all items, and then rejects with the first error.
   */
  readonly onError?: "stop" | "continue";
}

/**
 * Calls `work` for each item, in their order and a few at a time.
 * @returns the results in the order of the items; after an abort, those of the items that started
 */
export async function runPool<T, R>(
  items: readonly T[],
  { limit, signal, onError = "stop" }: PoolOptions,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  assert(limit >= 1, "a pool has a worker");
  const results: R[] = [];
  const errors: unknown[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < items.length && !signal?.aborted) {
      const index = next++;
      try {
        results[index] = await work(items[index]!);
      } catch (error) {
        if (onError === "stop") {
          next = items.length;
          throw error;
        }
        errors.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(limit, items.length) }, worker));
  if (errors.length > 0) throw errors[0];
  return results;
}
