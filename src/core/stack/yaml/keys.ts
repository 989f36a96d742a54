/** Reads the keys of a YAML mapping with a table that gives each known key a reader. */
import { nearest } from "../../../base/nearest.ts";
import { ownValue } from "../../../base/own_value.ts";
import type { Cursor } from "./cursor.ts";

/**
 * The keys that a mapping may have. Keys that are in none of these lists are refused, except `x-…`,
 * which users can choose freely.
 */
export interface Keys {
  readonly known: readonly string[];
  /** Keys that have no effect on a cluster. They are ignored with a warning. */
  readonly unsupported?: readonly string[];
  /** Keys that are ignored, each mapped to its own warning message. */
  readonly ignored?: Readonly<Record<string, string>>;
  /** Keys that cause an error, each mapped to advice on what to write instead. */
  readonly refused?: Readonly<Record<string, string>>;
}

/**
 * Returns the mapping's entries whose key is known and whose value is not null. Other keys cause an
 * error or a warning.
 */
export function checkedEntries(at: Cursor, keys: Keys): [string, Cursor][] {
  const entries: [string, Cursor][] = [];
  for (const [key, value] of at.entries()) {
    const refused = ownValue(keys.refused, key);
    const ignored = ownValue(keys.ignored, key);
    if (keys.known.includes(key)) {
      if (!value.isNull) entries.push([key, value]);
    } else if (refused !== undefined) value.fail(refused);
    else if (ignored !== undefined) value.note(`ignored: ${ignored}`);
    else if (keys.unsupported?.includes(key)) value.unsupported();
    else if (!key.startsWith("x-")) {
      const near = nearest(key, [...keys.known, ...(keys.unsupported ?? [])]);
      value.fail(near === undefined ? "unknown key" : `unknown key; did you mean ${near}?`);
    }
  }
  return entries;
}

/**
 * A mapping's known keys, each with the reader of its value. A result of undefined sets nothing.
 */
export type Readers<T> = { readonly [K in keyof T]-?: (at: Cursor) => T[K] | undefined };

/** Checks all keys of a mapping, and then reads their values in the file's order. */
export function readFields<T>(
  at: Cursor,
  readers: Readers<T>,
  others: Omit<Keys, "known"> = {},
): Partial<T> {
  const fields: Partial<T> = {};
  for (const [name, value] of checkedEntries(at, { ...others, known: Object.keys(readers) })) {
    const read = readers[name as keyof T](value);
    if (read !== undefined) fields[name as keyof T] = read;
  }
  return fields;
}

// The readers of simple values, for use in tables.
export const text = (at: Cursor): string => at.text();
export const flag = (at: Cursor): boolean => at.boolean();
export const count = (at: Cursor): number => at.integer(0);
export const bytes = (at: Cursor): number => at.bytes();
export const duration = (at: Cursor): number => at.duration();
export const strings = (at: Cursor): string[] => at.strings();
export const stringOrList = (at: Cursor): string[] => at.stringOrList();

export const NO_MODELS = "nodes have no Docker Model Runner: run the model's server as a service";

export const FILE_KEYS: Keys = {
  known: ["version", "name", "include", "services", "networks", "volumes", "secrets", "configs"],
  refused: { models: NO_MODELS },
};
