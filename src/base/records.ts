/** Copies of plain objects. Each keeps the order of the keys, and a key named `__proto__`. */

export function mapValues<T, U>(
  record: Readonly<Record<string, T>>,
  change: (value: T, key: string) => U,
): Record<string, U> {
  return Object.fromEntries(Object.entries(record).map(([key, one]) => [key, change(one, key)]));
}

export function filterValues<T>(
  record: Readonly<Record<string, T>>,
  keeps: (value: T, key: string) => boolean,
): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([key, one]) => keeps(one, key)));
}

/** The fields that have a value. */
export function defined<T extends Record<string, unknown>>(fields: T) {
  return filterValues(fields, (value) => value !== undefined) as {
    [K in keyof T]?: Exclude<T[K], undefined>;
  };
}
