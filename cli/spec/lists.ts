/**
 * Returns the current list `now` without the items that match `remove`, plus the items in `add`. An
 * added item replaces an existing item with the same key.
 */
export function changedList<T>(
  now: readonly T[] | undefined,
  add: readonly T[],
  remove: (item: T) => boolean,
  keyOf: (item: T) => string,
): T[] {
  const out = (now ?? []).filter((item) => !remove(item));
  const places = new Map(out.map((item, at) => [keyOf(item), at] as const).reverse());
  for (const item of add) {
    const at = places.get(keyOf(item)) ?? out.length;
    places.set(keyOf(item), at);
    out[at] = item;
  }
  return out;
}

/** Like {@link changedList} for plain strings, which are removed by value. */
export function changedStrings(
  now: readonly string[] | undefined,
  add: readonly string[] | undefined,
  remove: readonly string[] | undefined,
): string[] {
  return changedList(now, add ?? [], (item) => remove?.includes(item) ?? false, (item) => item);
}

/** Like {@link changedList} for a record; entries are removed by key. */
export function changedRecord(
  now: Readonly<Record<string, string>> | undefined,
  add: Readonly<Record<string, string>>,
  remove: readonly string[] | undefined,
): Record<string, string> {
  const kept = Object.entries(now ?? {}).filter(([key]) => !remove?.includes(key));
  return { ...Object.fromEntries(kept), ...add };
}
