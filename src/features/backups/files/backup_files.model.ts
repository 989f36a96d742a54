/** The API's answers about single files and folders in a stack's backup, and their words. */
import { bool, type Infer, int, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import type { StackBackup } from "../records/model/stack_backup.ts";

/** The most entries in the list of a folder. A pattern finds the others. */
export const MAX_LISTED = 1_000;
/** SQLite keeps writes in files with these endings beside the database. They travel with it. */
export const SQLITE_ENDINGS = ["-wal", "-shm", "-journal"] as const;

export const FileFacts = obj({
  Name: str,
  Type: oneOf(["file", "folder", "link", "other"]),
  /** The fields below are absent if the backup does not record them. */
  Size: opt(uint),
  Time: opt(str),
  Mode: opt(uint),
  Uid: opt(int),
  Gid: opt(int),
});
export type FileFacts = Infer<typeof FileFacts>;

export interface BackupFile extends Omit<FileFacts, "Type"> {
  /** `mount` is the source of a bind mount. A request for its path tells its real type. */
  readonly Type: FileFacts["Type"] | "mount";
  /** A path that names this entry in further requests, such as `./data/a.txt`. */
  readonly Path: string;
  /** Where containers see a volume or folder, such as `web:/var/www`. */
  readonly Mounts?: readonly string[];
}

/** A file or folder as an older backup has it. */
export interface OlderFile extends BackupFile {
  /** The newest backup that has this version. */
  readonly Backup: string;
  readonly BackupTime: string;
}

export interface OlderFiles {
  /** Newest first, up to {@link MAX_LISTED}. */
  readonly Files: readonly OlderFile[];
  /** Set if the search has ended early, so that there may be more. */
  readonly IsCut: boolean;
}

export interface BackupListing {
  readonly Backup: StackBackup;
  /** The newest backup, if it lacks the path and an older one was taken for that reason. */
  readonly Lacking?: StackBackup;
  /** The file or folder that was asked for. */
  readonly Entry: BackupFile;
  /** A folder's entries, up to {@link MAX_LISTED}. For a file: itself, and SQLite's files of it. */
  readonly Entries: readonly BackupFile[];
  /** The number of entries without that limit. */
  readonly Total: number;
  /** For a folder in a container: the paths of other data that is mounted below it. */
  readonly MountedBelow?: readonly string[];
  /** On request, for a file or a pattern: the versions that only older backups have. */
  readonly Older?: OlderFiles;
}

/** The numbers of files and links that a restore of a path has handled. */
export const PutResult = obj({
  /** Missing before. */
  Added: uint,
  Replaced: uint,
  /** Equal to the backup's, and left alone. */
  Unchanged: uint,
  /** Newer files of a stopped database, which would damage its restored files. Set aside. */
  Removed: uint,
  /** Devices, sockets and named pipes, which are not restored. */
  Skipped: uint,
  /** The folder on the node that has the files which were set aside. */
  AsideIn: opt(str),
  /** Their id among the kept trees. */
  KeptID: opt(str),
  /** Set if files of the project were replaced. The app may use the former ones until `fleet up`. */
  NeedsDeployment: opt(bool),
});
export type PutResult = Infer<typeof PutResult>;

export interface PutAnswer extends PutResult {
  /** The path in a backup, or the id of a kept tree. */
  readonly Path: string;
  /** The name of the node that has the files. */
  readonly Node: string;
  /** The folders of other apps inside the path, which stay as they are. */
  readonly Warnings?: readonly string[];
}

export interface PathRestoreAnswer extends PutAnswer {
  readonly Backup: StackBackup;
}

/** Whether a name, composed or decomposed, fits a pattern in which `*` stands for any text. */
export function fitsPattern(spelled: string, pattern: string): boolean {
  const name = spelled.normalize();
  const [first = "", ...middle] = pattern.normalize().split("*");
  const last = middle.pop();
  if (last === undefined) return name === first;
  if (!name.startsWith(first)) return false;
  let position = first.length;
  for (const piece of middle) {
    const found = name.indexOf(piece, position);
    if (found < 0) return false;
    position = found + piece.length;
  }
  return name.slice(position).endsWith(last);
}

export const filesText = (count: number): string => count === 1 ? "1 file" : `${count} files`;

/** Words the result of a restore of a path, for the command line and the dashboard. */
export function resultLines(answer: PutAnswer, isDryRun: boolean): string[] {
  const { Path, Node, Added, Replaced, Unchanged, Removed, Skipped, AsideIn } = answer;
  const counts = [
    [Added, "added"],
    [Replaced, "replaced"],
    [Unchanged, "unchanged"],
    [Removed, "of the database set aside"],
    [Skipped, "skipped (devices, sockets or pipes)"],
  ] as const;
  const summary = counts.filter(([count]) => count > 0)
    .map(([count, what]) => `${filesText(count)} ${what}`).join(", ") || "no files";
  const lines = [`${isDryRun ? "Would restore" : "Restored"} ${Path} on ${Node}: ${summary}`];
  if (AsideIn) lines.push(`The former files stay in ${AsideIn} until you prune them`);
  if (answer.NeedsDeployment && !isDryRun) {
    lines.push(
      "The cluster's copy can lack comments and unused variables. Check it, and run fleet up",
    );
  }
  return lines;
}
