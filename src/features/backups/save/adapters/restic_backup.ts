/** Runs `restic backup` for some folders of this node, and reads its result. */
import { basename, dirname } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import {
  isWorkName,
  WORK_PATTERNS,
} from "@/src/features/volumes/disks/adapters/work_folder_names.ts";
import { below } from "@/src/features/volumes/disks/adapters/byte_paths.ts";

/** The data of one snapshot. */
export interface Source {
  readonly folders: readonly string[];
  /** The folder that is the snapshot's top. Empty for `/`. */
  readonly top: string;
  /** The paths to leave out: the backup repository's own files, if they lie in the folders. */
  readonly skipped?: readonly string[];
}

/** The result of `restic backup`. */
export interface Outcome {
  /** The snapshot's id, the size of its data, and the bytes by which the repository has grown. */
  readonly saved: { readonly snapshot: string; readonly bytes: number; readonly added: number };
  readonly files?: number;
  /** The files that restic could not read. The snapshot lacks them. */
  readonly unread: readonly string[];
}

/** The last line of the output of `restic backup --json`. */
interface Summary {
  readonly snapshot_id: string;
  readonly total_bytes_processed: number;
  readonly total_files_processed: number;
  readonly data_added: number;
}

/**
 * Decides how the folders appear in their snapshot.
 * @param repositoryFiles the paths of a backup repository on this node
 */
export function sourceOf(
  folders: readonly string[],
  isOfStack: boolean,
  repositoryFiles: readonly string[],
): Source {
  const skipped = repositoryFiles.filter((path) => folders.some((folder) => below(folder, path)));
  if (folders.length > 1 || isOfStack) return { folders, skipped, top: "" };
  // A single folder is saved under its base name, because no tag has its path.
  const parent = dirname(folders[0]!);
  return { folders, skipped, top: parent === "/" ? "" : parent };
}

/** The paths for restic's command line, which runs in the folder `top`. */
export const targetsOf = ({ folders, top }: Source): readonly string[] =>
  top === "" ? folders : folders.map((folder) => basename(folder));

/** The pattern that matches only this path. */
export const literally = (path: string): string => path.replace(/[\\*?[\]]/g, "\\$&");

/** The patterns that exclude work folders inside the data. */
function workFolderPatterns(folders: readonly string[]): readonly string[] {
  const liesInWorkFolder = folders.some((folder) => folder.split("/").some(isWorkName));
  if (!liesInWorkFolder) return WORK_PATTERNS;
  // The data itself lies below a folder with such a name. A plain pattern would match that folder,
  // and so exclude everything.
  return folders.flatMap((folder) =>
    WORK_PATTERNS.map((name) => `${literally(folder)}/**/${name}`)
  );
}

/** Runs `restic backup`, without fleet's work folders and the repository itself. */
export async function resticBackup(
  restic: Restic,
  { folders, top, skipped = [] }: Source,
  { args, ...run }: {
    args: readonly string[];
    signal: AbortSignal;
    onError?: (line: string) => void;
  },
): Promise<Outcome> {
  const patterns = [...workFolderPatterns(folders), ...skipped.map(literally)];
  const excludes = patterns.map((pattern) => `--exclude=${pattern}`);
  let summary: Summary | undefined;
  const unread = await restic.command(["backup", "--json", ...excludes, ...args], {
    ...run,
    cwd: `${top}/`,
    onLine: (line) => {
      if (line.includes('"message_type":"summary"')) summary = JSON.parse(line) as Summary;
    },
  });
  if (!summary) throw new FleetError("unavailable", "restic ended without a snapshot");
  const { snapshot_id: snapshot, total_bytes_processed: bytes, data_added: added } = summary;
  return { saved: { snapshot, bytes, added }, files: summary.total_files_processed, unread };
}
