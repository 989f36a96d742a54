import { isPlainPath } from "../base/plain_path.ts";

const FOLDER = /^((?:\/v[\d.]+)?\/fleet\/volumes\/)%2f([^/]+)/i;

/**
 * Returns the path to check in place of `path`. Under /fleet/volumes, one segment can be a folder's
 * encoded absolute path. If that path is plain, a word takes its place.
 */
export function withoutFolder(path: string): string {
  return path.replace(
    FOLDER,
    (all, start: string, rest: string) => isPlainPath(`/${rest}`) ? `${start}folder` : all,
  );
}
