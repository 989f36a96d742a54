import type { Entry } from "./types.ts";

/** Estimated size of an entry's index, term and framing. */
const ENTRY_OVERHEAD_BYTES = 24;

export function entryBytes(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}

/**
 * Returns the entries from `list[from]` up to but excluding `list[to]`, stopping before their total
 * size exceeds `maxBytes`. The first entry of the range is always included, even if it is too
 * large.
 */
export function limitSize(
  list: readonly Entry[],
  from: number,
  to: number,
  maxBytes: number,
): readonly Entry[] {
  let end = from;
  let bytes = 0;
  while (end < to) {
    bytes += entryBytes(list[end]!);
    if (bytes > maxBytes && end > from) break;
    end++;
  }
  return list.slice(from, end);
}
