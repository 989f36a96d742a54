/** `fleet stack restore --path`: brings back files or folders, in their place or into a folder. */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import {
  type BackupListing,
  filesText,
  type PathRestoreAnswer,
  resultLines,
} from "@/src/features/backups/files/backup_files.model.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { confirm } from "../confirm.ts";
import { checkNameIsFree, downloading, targetFolder } from "../download.ts";
import type { VerbContext } from "../verb.ts";
import { stackPath } from "./follow_data.ts";
import { backupLine, fetchListing, type FoundPath, listExactPath } from "./backup_listing.ts";

interface Flags {
  readonly to?: string | undefined;
  readonly backup?: string | undefined;
  readonly dryRun?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

/** Finds all paths first, so that a mistyped one changes nothing. */
export async function restorePaths(
  context: VerbContext,
  stack: string,
  paths: readonly string[],
  flags: Flags,
): Promise<void> {
  const all: FoundPath[] = [];
  for (const path of paths) all.push(...await findWithMounts(context, stack, path, flags));
  const byEntry = new Map(all.map((found) => [found.listing.Entry.Path, found]));
  for (const found of byEntry.values()) await restorePath(context, stack, found, flags);
}

/** A folder in a container includes the data that is mounted below it, from the same backup. */
async function findWithMounts(
  context: VerbContext,
  stack: string,
  path: string,
  flags: Flags,
): Promise<FoundPath[]> {
  const outer = await findPath(context, stack, path, flags);
  const { Backup, MountedBelow = [] } = outer.listing;
  const all = [outer];
  for (const path of MountedBelow) {
    all.push({ path, listing: await listExactPath(context, stack, { path, backup: Backup.ID }) });
  }
  return all;
}

async function findPath(
  context: VerbContext,
  stack: string,
  path: string,
  { backup }: Flags,
): Promise<FoundPath> {
  try {
    return await fetchListing(context, stack, { path, backup });
  } catch (error) {
    if (kindOf(error) !== "not-found" || !path.includes("*")) throw error;
    const text = "--path takes no pattern: name the folder, or each file with a --path of its own";
    throw new FleetError("invalid", text);
  }
}

async function restorePath(
  context: VerbContext,
  stack: string,
  { path, listing }: FoundPath,
  flags: Flags,
): Promise<void> {
  const { client, env, print } = context;
  const { to, dryRun: DryRun = false } = flags;
  print(backupLine(listing));
  if (to !== undefined) return await download(context, stack, listing, { to, dryRun: DryRun });

  const Path = listing.Entry.Path;
  const question = `Restore ${Path}, and set aside the files that it replaces?`;
  if (!DryRun) await confirm(env, printableLine(question), flags.yes);
  const body = { Path: path, Backup: listing.Backup.ID, DryRun };
  const answer = await client.post<PathRestoreAnswer>(`${stackPath(stack)}/restore-path`, { body });
  for (const warning of answer.Warnings ?? []) context.warn(printableLine(`warning: ${warning}`));
  for (const line of resultLines(answer, DryRun)) print(printableLine(line));
  if (answer.KeptID) {
    print(
      printableLine(
        `To bring the former files back: fleet volume restore ${shellWord(answer.KeptID)}`,
      ),
    );
  }
}

/** Saves the path in a folder of this machine. A file comes with SQLite's files of it. */
async function download(
  context: VerbContext,
  stack: string,
  { Backup, Entry, Entries }: BackupListing,
  { to, dryRun }: { readonly to: string; readonly dryRun: boolean },
): Promise<void> {
  const { client, env, print } = context;
  const folder = targetFolder(context, to);
  const entries = Entry.Type === "folder" ? [Entry] : [Entry, ...Entries.slice(1)];
  await checkNameIsFree(context, folder, { name: Entry.Name, mayBeFile: Entry.Type !== "folder" });
  await downloading(context, async (signal) => {
    for (const { Name, Path } of entries) {
      if (dryRun) {
        print(printableLine(`Would save ${Path} as ${folder}/${Name}`));
        continue;
      }
      const query = { path: Path, backup: Backup.ID, tar: true };
      const url = `${stackPath(stack)}/backup-download`;
      const { body } = await client.request("GET", url, { query, signal });
      const count = await env.saveArchive(body!, folder, Name);
      print(printableLine(`Saved ${Path} as ${folder}/${Name}: ${filesText(count)}`));
    }
  });
}
