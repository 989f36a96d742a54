/** `fleet stack backups --files`: lists a folder of a backup. */
import { kindOf } from "../../src/base/errors.ts";
import { printableLine } from "../../src/base/printable.ts";
import { shellWord } from "../../src/base/shell_words.ts";
import { ignoreMissing } from "../../src/client/client.ts";
import type {
  BackupFile,
  BackupListing,
} from "../../src/features/volumes/backups/files/model/backup_files.ts";
import { renderList } from "../render/list.ts";
import type { ListOptions, ListShape } from "../render/list.ts";
import { show } from "../show.ts";
import { bytesText, timeText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import { pathFromProject } from "./typed_path.ts";

const HEADERS = {
  Path: "PATH",
  Type: "TYPE",
  Size: "SIZE",
  Time: "CHANGED",
  Mounts: "IN CONTAINERS",
  Bytes: "BYTES",
  Mode: "MODE",
  Owner: "OWNER",
  Backup: "BACKUP",
};

interface Wanted {
  readonly path: string;
  readonly backup: string | undefined;
  readonly pattern?: string;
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
  wanted: Wanted,
): Promise<BackupListing> {
  return client.get<BackupListing>(`${stackPath(stack)}/backup-files`, { query: { ...wanted } });
}

/**
 * Fails if no backup has the path. In a subfolder of the project, a relative path counts from there
 * first, as in the shell. It can still be a path that a list has printed, or begin with a volume.
 */
export async function fetchListing(
  context: VerbContext,
  stack: string,
  wanted: Wanted,
): Promise<FoundPath> {
  const list = async (path: string) => ({
    path,
    listing: await listExactPath(context, stack, { ...wanted, path }),
  });
  const fromHere = await pathFromProject(context, stack, wanted.path);
  if (fromHere === undefined) return await list(wanted.path);
  try {
    return await list(fromHere);
  } catch (error) {
    // A deployer may read volumes, but no folder of the project.
    if (kindOf(error) === "forbidden") return await list(wanted.path);
    if (kindOf(error) !== "not-found") throw error;
    const found = await list(wanted.path).catch(ignoreMissing);
    if (!found) throw error;
    return found;
  }
}

/** Names the backup, and says why if it is not the newest. */
export function backupLine({ Backup, Lacking, Entry }: BackupListing): string {
  const line = `Backup ${Backup.ID} of ${timeText(Backup.Time)}`;
  return Lacking ? printableLine(`${line}, the newest that has ${Entry.Path}`) : line;
}

/** A `*` in the last name of a path filters the folder around it. */
function splitPattern(path: string): Pick<Wanted, "path" | "pattern"> {
  const slash = path.lastIndexOf("/");
  const pattern = path.slice(slash + 1);
  return pattern.includes("*") ? { path: path.slice(0, Math.max(0, slash)), pattern } : { path };
}

function rowOf({ Path, Type, Size, Time, Mode, Uid, Gid, Mounts = [] }: BackupFile) {
  return {
    Path,
    Type,
    Size: Size === undefined ? "" : bytesText(Size),
    // Fractions of a second would only widen the table.
    Time: Time === undefined ? "" : timeText(Time.replace(/\.\d+/, "")),
    Mounts: Mounts.join(", "),
    Bytes: Size ?? 0,
    Mode: Mode?.toString(8).padStart(4, "0") ?? "",
    Owner: Uid === undefined ? "" : `${Uid}:${Gid}`,
  };
}

export async function listFiles(
  context: VerbContext,
  { stack, path }: { readonly stack: string; readonly path: string },
  flags: ListOptions & { readonly backup?: string | undefined },
): Promise<void> {
  const { env, warn } = context;
  const wanted = { ...splitPattern(path), backup: flags.backup };
  const { listing } = await fetchListing(context, stack, wanted);
  const { Backup, Entry, Entries, Total, MountedBelow } = listing;
  const isForPeople = !flags.quiet && flags.format === undefined;
  // JSON and YAML escape a line break in a name. In any other form, it could fake a row.
  const isEscaped = flags.format === "json" || flags.format === "yaml";
  const rows = Entries.map((entry) => ({
    ...rowOf(isEscaped ? entry : { ...entry, Path: printableLine(entry.Path) }),
    Backup: Backup.ID,
  }));
  const hasMounts = rows.some(({ Mounts }) => Mounts !== "");
  const columns = ["Path", "Type", "Size", hasMounts ? "Mounts" : "Time"];
  const shape: ListShape = { headers: HEADERS, columns, id: "Path" };
  if (isForPeople || listing.Lacking) warn(backupLine(listing));
  show(env, renderList(shape, rows, flags));
  if (Total > Entries.length) {
    const example = printableLine(shellWord(`${Entry.Path}/a*`));
    warn(`${Total - Entries.length} more are not shown: give a pattern, such as ${example}`);
  }
  if (MountedBelow) {
    warn(printableLine(`Mounted below it, and not listed here: ${MountedBelow.join(", ")}`));
  }
  if (!isForPeople) return;
  if (path === "") warn(`To look into a folder: fleet stack backups --files ${stack} PATH`);
  const backup = flags.backup === undefined ? "" : ` --backup ${Backup.ID}`;
  warn(`To bring one back: fleet stack restore ${stack}${backup} --path PATH`);
}
