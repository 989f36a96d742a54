/** Finds the files that older backups have at a listed path, and that its backup lacks. */
import { FleetError } from "@/src/base/errors.ts";
import { backupsOf } from "../../restore/handlers/list_backups.ts";
import type { StackBackup } from "../../records/model/stack_backup.ts";
import { askAnyNode } from "../../repository/handlers/read_repository.ts";
import { type InData, savedName } from "../core/backup_paths.ts";
import { MAX_LISTED, type OlderFile, type OlderFiles } from "../backup_files.model.ts";
import { FILE_CALLS } from "../file_calls.model.ts";
import { type FoundPath, lookUp, MAX_OPENED, MAX_SEARCHED, type PathRequest } from "./find_path.ts";
import { haveSameOrigin } from "../../records/model/backup_origin.ts";

/** Undefined for a folder without a pattern. A failed search only makes the result incomplete. */
export async function olderFiles(
  request: PathRequest,
  found: FoundPath,
): Promise<OlderFiles | undefined> {
  const { own, stack, person, pattern, signal } = request;
  const { meaning, listing: { Backup, Entry } } = found;
  if (Entry.Type === "folder" && pattern === undefined) return undefined;
  const all = await backupsOf(own, stack, person, signal);
  const older = all.slice(all.findIndex(({ ID }) => ID === Backup.ID) + 1)
    .filter((backup) => !backup.Damaged && haveSameOrigin(backup, Backup));
  if (older.length === 0) return { Files: [], IsCut: false };
  try {
    return meaning.kind === "data"
      ? await olderData(request, found, meaning, older)
      : await olderProjectFiles(request, found, older);
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    own.log("warn", `cannot search the older backups of ${stack}: ${error.message}`);
    return { Files: [], IsCut: true };
  }
}

async function olderData(
  { own, pattern, signal }: PathRequest,
  { listing: { Backup, Entry } }: FoundPath,
  { part, inner }: InData,
  older: readonly StackBackup[],
): Promise<OlderFiles> {
  const isFolder = Entry.Type === "folder";
  const { Versions, IsCut } = await askAnyNode(own, FILE_CALLS["backup-versions"], {
    backups: [Backup, ...older.slice(0, MAX_SEARCHED)].map(({ ID }) => ID),
    name: savedName(part),
    slots: part.Slots,
    inner,
    pattern: isFolder ? pattern : undefined,
  }, signal);
  const Files = Versions.flatMap((version) => {
    const backup = older.find(({ ID }) => ID === version.Backup);
    const Path = isFolder ? `${Entry.Path}/${version.Name}` : Entry.Path;
    return backup ? [{ ...version, Path, BackupTime: backup.Time }] : [];
  });
  return { Files, IsCut: IsCut || older.length > MAX_SEARCHED };
}

/** The project's files change with the stack's version, so one backup of each version is opened. */
async function olderProjectFiles(
  request: PathRequest,
  found: FoundPath,
  older: readonly StackBackup[],
): Promise<OlderFiles> {
  const backups = [...Map.groupBy(older, ({ Version }) => Version).values()]
    .map(([newest]) => newest!)
    .filter(({ Version }) => Version !== found.listing.Backup.Version);
  const versions = projectVersions(found);
  const present = versions.size;
  for (const backup of backups.slice(0, MAX_OPENED)) {
    const lookup = await lookUp(request, backup);
    if (lookup.kind !== "found") continue;
    for (const [key, file] of projectVersions(lookup.found)) {
      if (!versions.has(key)) versions.set(key, file);
    }
  }
  const Files = [...versions.values()].slice(present);
  const IsCut = backups.length > MAX_OPENED || Files.length > MAX_LISTED;
  return { Files: Files.slice(0, MAX_LISTED), IsCut };
}

/** The listed files of the project, by their path and content. */
function projectVersions({ meaning, listing, ownFiles }: FoundPath): Map<string, OlderFile> {
  if (meaning.kind !== "host") return new Map();
  const { Backup, Entry, Entries } = listing;
  return new Map(
    Entries.filter(({ Type }) => Type === "file").map((file) => {
      const path = Entry.Type === "folder" ? `${meaning.path}/${file.Name}` : meaning.path;
      const content = ownFiles.tree.get(path)?.bytes.toBase64();
      return [`${file.Path} ${content}`, { ...file, Backup: Backup.ID, BackupTime: Backup.Time }];
    }),
  );
}
