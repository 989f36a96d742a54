import type { Applied, View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";

/** A client asks again after this time, so that it notices a lost connection. */
const MAX_WAIT_MS = 10_000;

interface Followed<T> {
  readonly read: (view: View) => T;
  readonly isNew: (value: T) => boolean;
  readonly matters: (change: Applied) => boolean;
  readonly maxWaitMs?: number;
}

/** Reads a value, and again after the next change that matters if it is not new. */
export async function next<T>(
  backend: Backend,
  { read, isNew, matters, maxWaitMs = MAX_WAIT_MS }: Followed<T>,
  signal: AbortSignal,
): Promise<T> {
  const { promise: changed, resolve } = Promise.withResolvers<unknown>();
  const timer = setTimeout(resolve, maxWaitMs);
  const unwatch = backend.watch((changes) => {
    if (changes.some(matters)) resolve(0);
  });
  signal.addEventListener("abort", resolve);
  try {
    const { value } = await backend.read(read, signal);
    if (isNew(value) || signal.aborted) return value;
    await changed;
    return (await backend.read(read, signal)).value;
  } finally {
    clearTimeout(timer);
    unwatch();
    signal.removeEventListener("abort", resolve);
  }
}
