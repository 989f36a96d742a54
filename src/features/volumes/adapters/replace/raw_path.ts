/** File names need not be UTF-8. A raw path has one character for each byte. */
import { Buffer } from "node:buffer";

export const toRaw = (path: string): string => Buffer.from(path).toString("latin1");
export const fromRaw = (raw: string): string => Buffer.from(raw, "latin1").toString();

/** The rest of `path` after `folder`, such as `/a/b`. It is empty for the folder itself. */
export const below = (folder: string, path: string): string | undefined =>
  path === folder || path.startsWith(`${folder}/`) ? path.slice(folder.length) : undefined;
