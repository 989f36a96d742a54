/** `fleet stack backups --files`: lists a folder of a backup. */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { typablePath } from "@/src/base/typable_path.ts";
import type { BackupListing, OlderFile } from "@/src/features/backups/files/backup_files.model.ts";
import { type ListOptions, type ListShape, renderList } from "../render/list.ts";
import { show } from "../show.ts";
import { ago, bytesText, timeText } from "../render/text.ts";
import type { VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import { stackHere } from "./typed_path.ts";
import { backupLine, fetchListing, type ListingQuery } from "./backup_listing.ts";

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
  Saved: "SAVED",
};

type Flags = ListOptions & { readonly backup?: string | undefined };

/** The two optional arguments, as they were typed. */
interface Arguments {
  readonly stack: string | undefined;
  readonly path: string | undefined;
}

/** An empty `path` means the top of the backup. */
interface Target {
  readonly stack: string;
  readonly path: string;
}

/** Prints the table to stdout, and everything around it to stderr. */
export async function listTypedFiles(
  context: VerbContext,
  typed: Arguments,
  flags: Flags,
): Promise<void> {
  const target = await targetOf(context, typed);
  const { listing } = await fetchListing(context, target.stack, queryOf(target.path, flags));
  const files = filesToShow(listing, flags);
  const hasOlder = files.length > listing.Entries.length;

  if (isForPeople(flags) || listing.Lacking) {
    context.warn(hasOlder ? `${backupLine(listing)}, and older ones` : backupLine(listing));
  }
  const rows = files.map((file) => rowOf(file, flags, context.env.now()));
  const shape: ListShape = { headers: HEADERS, columns: columnsOf(files, hasOlder), id: "Path" };
  show(context.env, renderList(shape, rows, flags));
  warnOfOmissions(context, listing);
  if (!isForPeople(flags)) return;

  const chosenBackup = flags.backup ? listing.Backup.ID : undefined;
  // With several backups in the table, the person takes the id from the column BACKUP.
  suggestCommands(context, target, hasOlder ? "BACKUP" : chosenBackup);
}

const isForPeople = (flags: Flags): boolean => !flags.quiet && flags.format === undefined;

/** In a project's folder, the app's name is optional. So a single word can be an app or a path. */
async function targetOf(context: VerbContext, { stack: first, path }: Arguments): Promise<Target> {
  const project = path === undefined ? await stackHere(context) : undefined;
  if (project !== undefined) {
    if (first === undefined) return { stack: project, path: "" };
    const namesStack = first === project || await isStackWithBackups(context, first);
    return namesStack ? { stack: first, path: "" } : { stack: project, path: first };
  }
  if (first === undefined || hasPathCharacters(first)) {
    throw new FleetError("invalid", "name the app: fleet stack backups --files STACK [PATH]");
  }
  return { stack: first, path: path ?? "" };
}

const hasPathCharacters = (word: string): boolean => word.includes("/") || word.includes("*");

async function isStackWithBackups({ client }: VerbContext, word: string): Promise<boolean> {
  if (word.startsWith(".") || hasPathCharacters(word)) return false;
  try {
    const backups = await client.get<unknown[]>(`${stackPath(word)}/backups`);
    return backups.length > 0;
  } catch (error) {
    const kind = kindOf(error);
    if (kind === "invalid" || kind === "forbidden" || kind === "not-found") return false;
    throw error;
  }
}

/**
 * A `*` in the last name of a path filters the folder around it. Unless a backup is chosen, older
 * backups are searched too: always for people, and for programs only with a pattern.
 */
function queryOf(path: string, flags: Flags): ListingQuery {
  const { backup } = flags;
  const slash = path.lastIndexOf("/");
  const lastName = path.slice(slash + 1);
  const isPattern = lastName.includes("*");
  const older = backup === undefined && (isForPeople(flags) || isPattern);
  const query: ListingQuery = older ? { path, backup, older } : { path, backup };
  if (!isPattern) return query;
  const folder = slash < 0 ? "" : path.slice(0, slash);
  return { ...query, path: folder, pattern: lastName };
}

/** Each file is followed by its older versions. Programs get only the newest of each path. */
function filesToShow({ Backup, Entries, Older }: BackupListing, flags: Flags): OlderFile[] {
  const newest = Entries.map((entry) => ({ ...entry, Backup: Backup.ID, BackupTime: Backup.Time }));
  const versionsByPath = Map.groupBy([...newest, ...Older?.Files ?? []], (file) => file.Path);
  const histories = [...versionsByPath.values()];
  return isForPeople(flags) ? histories.flat() : histories.map((versions) => versions[0]!);
}

function columnsOf(files: readonly OlderFile[], hasOlder: boolean): string[] {
  if (hasOlder) return ["Path", "Size", "Time", "Backup", "Saved"];
  const hasMounts = files.some(({ Mounts = [] }) => Mounts.length > 0);
  return ["Path", "Type", "Size", hasMounts ? "Mounts" : "Time"];
}

function rowOf(file: OlderFile, { format }: Flags, nowMs: number) {
  const { Path, Type, Size, Time, Mode, Uid, Gid, Mounts = [] } = file;
  // JSON and YAML escape a line break in a name. In any other form, it could fake a row.
  const escapesNames = format === "json" || format === "yaml";
  return {
    Path: escapesNames ? Path : typablePath(Path),
    Type,
    Size: Size === undefined ? "" : bytesText(Size),
    // Fractions of a second would only widen the table.
    Time: Time === undefined ? "" : timeText(Time.replace(/\.\d+/, "")),
    Mounts: Mounts.join(", "),
    Bytes: Size ?? 0,
    Mode: Mode?.toString(8).padStart(4, "0") ?? "",
    Owner: Uid === undefined ? "" : `${Uid}:${Gid}`,
    Backup: file.Backup,
    Saved: ago(file.BackupTime, nowMs),
  };
}

/** Says what the table lacks. */
function warnOfOmissions({ warn }: VerbContext, listing: BackupListing): void {
  const { Entry, Entries, Total, Older, MountedBelow } = listing;
  if (Total > Entries.length) {
    const example = printableLine(shellWord(`${Entry.Path}/a*`));
    warn(`${Total - Entries.length} more are not shown: give a pattern, such as ${example}`);
  }
  if (Older?.IsCut) warn("Older backups may have more: to list one of them, add --backup ID");
  if (MountedBelow) {
    warn(printableLine(`Mounted below it, and not listed here: ${MountedBelow.join(", ")}`));
  }
}

/** @param backup the value for `--backup`, if the restore needs that flag */
function suggestCommands(
  { warn }: VerbContext,
  { stack, path }: Target,
  backup: string | undefined,
): void {
  if (path === "") warn(`To look into a folder: fleet stack backups --files ${stack} PATH`);
  const backupFlag = backup === undefined ? "" : ` --backup ${backup}`;
  warn(`To bring one back: fleet stack restore ${stack}${backupFlag} --path PATH`);
}
