/** Tells whether some data has enough files to be worth a watch for changes. */
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { walk } from "../../disks/adapters/walk.ts";

/** A walk over fewer entries is about as fast as asking a watch. */
export const MANY_FILES = 10_000;

export async function hasManyFiles(
  paths: readonly string[],
  caller: AbortSignal,
): Promise<boolean> {
  const enough = new AbortController();
  const signal = AbortSignal.any([caller, enough.signal]);
  let count = 0;
  await walk(paths.map(bytePath), { signal }, () => {
    count++;
    if (count === MANY_FILES) enough.abort();
  }).catch(() => caller.throwIfAborted());
  return enough.signal.aborted;
}
