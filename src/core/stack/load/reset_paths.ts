/** Applies the tags `!reset` and `!override` of a compose file. */
import type { Cursor } from "../yaml/cursor.ts";
import type { Path } from "../yaml/yaml_source.ts";

/**
 * Returns `value` with the property at `path` removed, if it exists. A path that leads into a list
 * removes nothing.
 */
function withoutPath<T>(value: T, path: Path): T {
  const [key, ...rest] = path;
  if (key === undefined || typeof value !== "object" || value === null || Array.isArray(value)) {
    return value;
  }
  if (!Object.hasOwn(value, key)) return value;
  const { [key as keyof T]: inner, ...others } = value;
  if (rest.length === 0) return others as T;
  return { ...value, [key]: withoutPath(inner, rest) };
}

export function withoutPaths<T>(value: T, paths: readonly Path[]): T {
  return paths.reduce(withoutPath, value);
}

/** Keeps the `paths` that point inside the value at `at`, and makes them relative to `at`. */
export function pathsWithin(at: Cursor, paths: readonly Path[]): Path[] {
  return paths.filter((path) =>
    path.length > at.path.length && at.path.every((part, i) => path[i] === part)
  ).map((path) => path.slice(at.path.length));
}
