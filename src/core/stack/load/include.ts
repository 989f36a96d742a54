/**
 * Reads the top-level key `include`, and adds the declarations of an included project to the
 * including one.
 */
import type { Cursor } from "../yaml/cursor.ts";
import { readFields } from "../yaml/keys.ts";
import { absolutePath, type BaseFolders, folderOf } from "../paths.ts";
import type { StackFile } from "../stack_file.ts";

/** Maximum nesting depth of `include`. */
export const MAX_INCLUDES = 16;
/** Maximum number of included files in total, across all nesting levels. */
export const MAX_INCLUDED_FILES = 200;

/**
 * One entry of `include`: a separate project, whose relative paths are resolved against its own
 * folder.
 */
export interface Include {
  /** The entry's position in its compose file, for errors. */
  readonly at: Cursor;
  /** Absolute paths of the project's compose files. Later files are merged over the first. */
  readonly paths: readonly string[];
  readonly folder: string;
  /**
   * Absolute paths of env files. These files supply any variables that the including project leaves
   * unset. The default is the `.env` file in the included project's folder, if that file exists.
   */
  readonly envFiles: readonly string[] | undefined;
}

/** @throws FleetError invalid, with file and line */
export function readIncludes(at: Cursor, places: BaseFolders): Include[] {
  return at.items().map((entry) => {
    const { path: paths = [], project_directory: folder, env_file: envFiles } = entry.isMap
      ? readFields(entry, {
        path: (value) => pathsOf(value, places),
        project_directory: (value) => localPath(value, places),
        env_file: (value) => pathsOf(value, places),
      })
      : { path: [localPath(entry, places)] };
    const [first] = paths;
    if (first === undefined) return entry.fail("names no path");
    return { at: entry, paths, folder: folder ?? folderOf(first), envFiles };
  });
}

function pathsOf(at: Cursor, places: BaseFolders): string[] {
  const items = at.isList ? at.items() : [at];
  return items.map((item) => localPath(item, places));
}

/** Matches remote addresses, which Docker Compose would download. */
const REMOTE = /^([a-z][a-z0-9+.-]*:\/\/|oci:|git@)/i;

/** The absolute path of a file. @throws FleetError invalid for a remote address */
export function localPath(at: Cursor, places: BaseFolders): string {
  const text = at.text();
  if (REMOTE.test(text)) {
    at.fail(`remote files ("${text}") are not supported: fetch it first and name the copy`);
  }
  return absolutePath(text, places);
}

const SECTIONS = ["services", "networks", "volumes", "secrets", "configs"] as const;

/**
 * Combines the declarations of two files. If both files declare the same object, the two
 * declarations must be equal.
 * @throws FleetError invalid
 */
export function withIncluded(own: StackFile, included: StackFile, at: Cursor): StackFile {
  const combined: Record<string, unknown> = { ...own };
  for (const section of SECTIONS) {
    for (const [name, entry] of Object.entries(included[section])) {
      const ownEntry = Object.hasOwn(own[section], name) ? own[section][name] : undefined;
      if (ownEntry !== undefined && canonicalJson(ownEntry) !== canonicalJson(entry)) {
        at.fail(
          `${section}.${name} is declared here as well, and differs; change it in a further -c file instead`,
        );
      }
    }
    combined[section] = { ...included[section], ...own[section] };
  }
  return combined as unknown as StackFile;
}

/** A canonical string for comparing declarations, independent of the order of their keys. */
function canonicalJson(entry: unknown): string {
  return JSON.stringify(
    entry,
    (_key, value) =>
      typeof value !== "object" || value === null || Array.isArray(value)
        ? value
        : Object.fromEntries(Object.entries(value).sort(([a], [b]) => a < b ? -1 : 1)),
  );
}
