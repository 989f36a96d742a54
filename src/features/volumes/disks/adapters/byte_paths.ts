/**
 * Paths as Linux has them: bytes that need not be UTF-8. Code that lists or copies people's files
 * uses these, because a conversion to text would damage such names.
 */
import { Buffer } from "node:buffer";

/** A path with one character for each byte, because file names need not be UTF-8. */
export type BytePath = string;

const NOT_ASCII = /[\u0080-\uffff]/;

export const bytePath = (path: string): BytePath =>
  NOT_ASCII.test(path) ? Buffer.from(path).toString("latin1") : path;
export const textPath = (path: BytePath): string => Buffer.from(path, "latin1").toString();

/** Ends each path with a zero byte, as programs and libc read them. */
export const packed = (paths: readonly BytePath[]): Uint8Array<ArrayBuffer> =>
  Buffer.from(paths.map((path) => `${path}\0`).join(""), "latin1");

/** Splits a list in which a zero byte ends each path. */
export const unpacked = (bytes: Uint8Array): BytePath[] =>
  Buffer.from(bytes).toString("latin1").split("\0").slice(0, -1);

/** The folders above a path, nearest first, without `/`. */
export function foldersAbove(path: BytePath): BytePath[] {
  const folders = [];
  for (let end = path.lastIndexOf("/"); end > 0; end = path.lastIndexOf("/", end - 1)) {
    folders.push(path.slice(0, end));
  }
  return folders;
}

/** Whether any of `paths` is a folder above `path`. */
export const isBelow = (path: BytePath, paths: ReadonlySet<BytePath>): boolean =>
  foldersAbove(path).some((folder) => paths.has(folder));

/** The paths that lie in no other of the paths. */
export const outermost = (paths: ReadonlySet<BytePath>): BytePath[] =>
  [...paths].filter((path) => !isBelow(path, paths));

export const isWithin = (path: BytePath, folder: BytePath): boolean =>
  path === folder || path.startsWith(`${folder}/`);

/** Whether `path` lies below `folder`. Unlike with `isWithin`, the folder itself does not count. */
export const isStrictlyWithin = (path: string, folder: string): boolean =>
  path.startsWith(`${folder}/`);

/**
 * The rest of `path` after `folder`, such as `/a/b`. It is empty for the folder itself, and
 * undefined for a path outside of the folder.
 */
export const below = (folder: string, path: string): string | undefined =>
  isWithin(path, folder) ? path.slice(folder.length) : undefined;
