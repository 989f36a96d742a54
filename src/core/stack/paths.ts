/** Resolves the paths in a compose file to absolute ones. */
import { cleanPath } from "../../model/data/task_data.ts";

/** Base folders for relative paths and for `~`. Both are absolute, without a trailing slash. */
export interface BaseFolders {
  readonly folder: string;
  readonly home: string;
}

/**
 * Resolves `path` against the compose file's folder, and normalizes `.` and `..` segments. Also
 * accepts Windows paths such as `.\data`.
 */
export function absolutePath(path: string, { folder, home }: BaseFolders): string {
  const given = withSlashes(path);
  if (given === "~" || given.startsWith("~/")) {
    return clean(`${home}${given.slice(1)}`);
  }
  return clean(
    given.startsWith("/") || DRIVE.test(given) ? given : `${folder}/${given}`,
  );
}

export function folderOf(path: string): string {
  const at = path.lastIndexOf("/");
  return at <= 0 ? "/" : path.slice(0, at);
}

/** Matches a drive prefix such as `C:/`, which only occurs on Windows clients. */
export const DRIVE = /^[a-zA-Z]:\//;

/**
 * Converts backslashes to slashes if the path looks like a Windows path: either it contains no
 * forward slash, or it begins with a drive letter, `.`, `..` or `~` followed by a backslash.
 */
function withSlashes(path: string): string {
  const windows = !path.includes("/") || /^([a-zA-Z]:|\.{1,2}|~)\\/.test(path);
  return windows ? path.replaceAll("\\", "/") : path;
}

function clean(path: string): string {
  const whole = cleanPath(withSlashes(path));
  return DRIVE.test(`${whole.slice(1)}/`) ? whole.slice(1) : whole;
}
