/** Asks the manager what a backup has at a path, for the commands that list and restore files. */
import { kindOf } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { ignoreMissing } from "@/src/client/client.ts";
import type { BackupListing } from "@/src/features/backups/files/backup_files.model.ts";
import { timeText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import { pathFromProject } from "./typed_path.ts";

export interface ListingQuery {
  readonly path: string;
  /** Undefined asks for the newest backup that has the path. */
  readonly backup: string | undefined;
  /** Filters the entries of the folder `path`. */
  readonly pattern?: string;
  /** Asks for the versions in older backups too. */
  readonly older?: boolean;
}

export interface FoundPath {
  /** The spelling under which the manager has found the path. */
  readonly path: string;
  readonly listing: BackupListing;
}

/** For a path as the manager writes it, whatever the current folder is. */
export function listExactPath(
  { client }: VerbContext,
  stack: string,
  query: ListingQuery,
): Promise<BackupListing> {
  return client.get<BackupListing>(`${stackPath(stack)}/backup-files`, { query: { ...query } });
}

/**
 * For a path as a person has typed it. In a subfolder of the project, a relative path first counts
 * from that subfolder, as in the shell. If that finds nothing, the path is taken as it is, because
 * it may come from a list or begin with a volume's name.
 * @throws FleetError not-found if no backup has the path
 */
export async function fetchListing(
  context: VerbContext,
  stack: string,
  query: ListingQuery,
): Promise<FoundPath> {
  const findAt = async (path: string): Promise<FoundPath> => {
    const listing = await listExactPath(context, stack, { ...query, path });
    return { path, listing };
  };
  const filtersCurrentFolder = query.path === "" && query.pattern !== undefined;
  const inSubfolder = await pathFromProject(
    context,
    stack,
    filtersCurrentFolder ? "." : query.path,
  );
  if (inSubfolder === undefined) return await findAt(query.path);
  try {
    return await findAt(inSubfolder);
  } catch (subfolderError) {
    // A deployer may read volumes, but no folder of the project.
    if (kindOf(subfolderError) === "forbidden") return await findAt(query.path);
    if (kindOf(subfolderError) !== "not-found") throw subfolderError;
    const asTyped = await findAt(query.path).catch(ignoreMissing);
    if (asTyped) return asTyped;
    throw subfolderError;
  }
}

/** Names the backup, and says why if it is not the newest. */
export function backupLine({ Backup, Lacking, Entry }: BackupListing): string {
  const line = `Backup ${Backup.ID} of ${timeText(Backup.Time)}`;
  return Lacking ? printableLine(`${line}, the newest that has ${Entry.Path}`) : line;
}
