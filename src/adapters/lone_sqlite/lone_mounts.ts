/** Finds the SQLite files that containers mount alone, so that their logs lie in the containers. */
import { fileKind } from "../host/file_kind.ts";
import { statInTime } from "../host/project_files.ts";

/** A container's writable mount of one SQLite file. */
export interface LoneMount {
  /** The real path on the host. */
  readonly file: string;
  readonly container: string;
  /** The path in the container. */
  readonly target: string;
}

/** True also for a file that looks encrypted, and false for a path that does not answer. */
export async function isSqliteFile(path: string): Promise<boolean> {
  try {
    if (!(await statInTime(path)).isFile) return false;
    const { isSqlite, looksEncrypted } = await fileKind(path);
    return isSqlite || looksEncrypted;
  } catch {
    return false;
  }
}
