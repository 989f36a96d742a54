/**
 * The types for backups and restores of whole stacks: the results in the store, the
 * answers of the API, and the record.
 */
import { FleetError } from "@/src/base/errors.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import {
  bool,
  decode,
  type Infer,
  int,
  list,
  map,
  obj,
  oneOf,
  opt,
  str,
} from "@/src/model/json.ts";
import { DataLoss } from "@/src/model/data/data_loss.ts";
import { metaFields } from "@/src/model/meta.ts";
import { NetworkSpec } from "@/src/model/networks/network.ts";
import { PastTask } from "@/src/model/tasks/past_task.ts";
import { SecretSpec } from "@/src/model/files/secret.ts";
import { ProtectedName } from "@/src/model/domains/protection.ts";
import { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { Uncovered } from "@/src/model/data/uncovered.ts";
import type { Volume, VolumePlace } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import {
  type BackupCheck,
  BackupGaps,
  BackupPlan,
  type BackupRepository,
} from "@/src/model/data/volume_backup.ts";
import { Stack, Version } from "@/src/features/stacks/records/model/stack.ts";
import { SavedImage } from "@/src/features/images/model/rescued_image.ts";
import { Lack } from "./project_folder.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { BackupOrigin } from "./backup_origin.ts";
import { Blank } from "@/src/model/data/blank_data.ts";
import { Originals } from "@/src/model/project_files/originals_schema.ts";
import { storedStack } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { type DataJob, jobFields } from "./data_job.ts";
import { proofFields, type ProofResult } from "./proof.ts";

/** The id, in the table `backup`, of the entry whose plan covers all stacks. */
export const ALL_STACKS = "*";
/** A stack with this as its schedule is skipped by the schedule for all stacks. */
export const NEVER = "never";

/** The outcome of a backup or a restore. */
export const StackResult = obj({
  ...BackupGaps.entries,
  /** The job's id. */
  ID: str,
  /** When the job ended; for a backup that has saved data, the time of that data. */
  At: str,
  /** Why the job failed; absent after a success. */
  Problem: opt(str),
  Note: opt(str),
  /** Set if the note only says that old backups stay, as in an append-only repository. */
  BackupsStay: opt(bool),
  /** The id of the backup that was made or restored. */
  Backup: opt(str),
  /** The version in the backup, or the version that the restore has added to the history. */
  StackVersion: opt(int),
  /** Set if the stack had no services at this backup. */
  WasDown: opt(bool),
  Names: opt(list(str)),
  LeftOut: opt(list(str)),
  /** The data that the backup lacks although no person has excluded it, as on NFS. */
  Elsewhere: opt(list(str)),
  /** What the app needs besides its data and version, such as a build's files. */
  Lacks: opt(list(Lack)),
  /** What a restore has done about the project's folder. */
  ProjectNote: opt(str),
  /** The volumes, folders and paths inside them that a restore has not brought back. */
  Unrestored: opt(list(str)),
  /** The size of the data. */
  Bytes: opt(int),
  /** The bytes that a backup has added to the repository. */
  Added: opt(int),
  /** How long the job kept the tasks from using their data. */
  PauseMs: opt(int),
});
export type StackResult = Infer<typeof StackResult>;

/** A stack's schedule and last results. Its id is the stack's name, or {@link ALL_STACKS}. */
export const StackBackups = obj({
  ...metaFields,
  Plan: opt(BackupPlan),
  /** The volumes and folders that all backups leave out. */
  Exclude: opt(list(str)),
  /** What the last backup has noted of that data. */
  Blanks: opt(list(Blank)),
  /** The data that removed services wrote to, and that no backup can save. */
  Unsaved: opt(list(obj({ ...Uncovered.entries, Service: str }))),
  /** When the last backup began or was refused. */
  TriedAt: opt(str),
  /** Only until the migration, which moves it to the table `job`. */
  Job: opt(obj({ ID: str, ...jobFields })),
  LastBackup: opt(StackResult),
  /** The last whole backup. */
  GoodBackup: opt(StackResult),
  /**
   * The volumes and folders that were not empty in `GoodBackup`. They are listed here, because a
   * volume's own entry in the store is removed when a person gives up its data.
   */
  Filled: opt(list(str)),
  LastRestore: opt(StackResult),
  ...proofFields,
});
export type StackBackups = Infer<typeof StackBackups>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    backup: StackBackups;
  }
}

export const backupsOfStack = (view: View, stack: string): StackBackups | undefined =>
  view.get("backup", stack);

export const backupsOfAllStacks = (view: View): StackBackups[] => [...view.all("backup")];

/** The last proof of each stack. */
export const lastProofs = (view: View): ProofResult[] =>
  backupsOfAllStacks(view).flatMap(({ LastProof }) => LastProof ?? []);

/** The stack's newest backup that has saved data. It can be partial. */
export function newestBackup(view: View, stack: string): StackResult | undefined {
  const { LastBackup, GoodBackup } = view.get("backup", stack) ?? {};
  return LastBackup && LastBackup.Problem === undefined ? LastBackup : GoodBackup;
}

/** Whether the stack's last whole backup is known to lack a volume or folder. */
export const lastBackupLacks = (view: View, stack: string, name: string): boolean =>
  view.get("backup", stack)?.GoodBackup?.Names?.includes(name) === false &&
  !wasSavedBeforeMove(view, stack, name);

/** Whether that backup has the folder at a path from which it has moved since. */
function wasSavedBeforeMove(view: View, stack: string, folder: string): boolean {
  const { Names = [] } = view.get("backup", stack)?.GoodBackup ?? {};
  return earlierPaths(view, stack, folder).some((path) => Names.includes(path));
}

/** The paths that a folder of the stack had before it moved. */
export function earlierPaths(view: View, stack: string, folder: string): string[] {
  return (storedStack(view, stack)?.Data ?? [])
    .flatMap(({ Source, Earlier = [] }) => Source === folder ? Earlier : []);
}

/** What a stack runs. Services name their networks, because ids do not outlast `fleet down`. */
export const StackState = obj({
  Services: list(ServiceSpec),
  Networks: list(NetworkSpec),
  /** The secrets and configs in use. Only the stack's own have a `Spec`, with their data. */
  Files: list(
    obj({ Kind: oneOf(["secret", "config"]), Name: str, ID: str, Spec: opt(SecretSpec) }),
  ),
  /** Absent if another client has deployed the stack. */
  Version: opt(Version),
  /** The volume or folder behind each mount whose source the compose file does not spell out. */
  Data: Stack.entries.Data,
  /** The tasks that had ended, so that a restore does not run them again. */
  Past: opt(list(PastTask)),
  /** By the names of services, the project's files that they could mount in place of copies. */
  Originals: opt(map(Originals)),
  /** The logins and allowed addresses of its domains, which its labels may lack. */
  Protections: opt(list(ProtectedName)),
});
export type StackState = Infer<typeof StackState>;

/** The last snapshot of a stack's backup. Without it, the snapshots of the data are no backup. */
export const StackRecord = obj({
  Stack: str,
  State: StackState,
  Parts: list(obj({
    Name: str,
    Node: str,
    Slots: list(str),
    Snapshot: str,
    /** Where the links of a project part led. */
    RealPath: opt(str),
    /** Set only by `movedRecord`: the part's name in its snapshot. */
    SavedAs: opt(str),
  })),
  LeftOut: list(str),
  /** The images that no registry serves. Each is a snapshot of its own. */
  Images: opt(list(SavedImage)),
  /** The excluded data among `LeftOut`, which a restore makes again if it is lost. */
  Blanks: opt(list(Blank)),
});
export type StackRecord = Infer<typeof StackRecord>;

/** The maximum length of a record as JSON, and of each piece in which it travels, in characters. */
export const MAX_RECORD_CHARS = 32 * 1024 * 1024;
export const PIECE_CHARS = 200_000;

/** A backup of a stack, as lists show it. */
export const StackBackup = obj({
  ID: str,
  Stack: str,
  Time: str,
  Version: opt(int),
  Names: list(str),
  Nodes: list(str),
  ...BackupOrigin.entries,
  /** The data that was lost between an earlier backup and this one, as from an emptied volume. */
  Lost: opt(list(DataLoss)),
  /** The names for which this is the last backup before a loss. No keep rule removes it. */
  LastGoodOf: opt(list(str)),
  /** The volumes and folders that the backup could not save, on at least one node. */
  Missing: opt(list(str)),
});
export type StackBackup = Infer<typeof StackBackup> & BackupCheck;

/** A stack's data and backups, as the API reports them. */
export interface StackDataStatus {
  readonly Name: string;
  readonly Data: readonly {
    readonly Name: string;
    readonly Node: string;
    readonly Excluded: boolean;
  }[];
  /** The project's files and folders that the stack only reads, and that its backups save. */
  readonly ProjectFiles?: readonly string[];
  /** What the next backup will lack. */
  readonly Uncovered?: readonly Uncovered[];
  readonly HasRepository: boolean;
  /** A clone has no backups. */
  readonly IsClone?: true;
  /** The plan that applies. `IsCommon` says that its schedule is the one of all stacks. */
  readonly Plan?: BackupPlan;
  readonly IsCommon: boolean;
  readonly Job?: Pick<DataJob, "ID" | "Kind" | "Phase" | "Replacing" | "Problem">;
  /** Under Compose's rules, the node on which the stack's services run together. */
  readonly Home?: string;
  /** The node to which the stack's data is being moved. */
  readonly MovingTo?: string;
  readonly LastBackup?: StackResult;
  readonly GoodBackup?: StackResult;
  /** What the checks of the repository say of `GoodBackup`. */
  readonly Check?: BackupCheck;
  readonly LastRestore?: StackResult;
  /** Why the backup has failed, is partial or is overdue. */
  readonly Problem?: string;
}

/** One row in the list of scheduled backups. */
export interface BackupSchedule {
  readonly Of: "stack" | "volume";
  readonly Name: string;
  readonly Schedule: string;
  readonly Zone: string;
  readonly Next?: string;
  readonly Last?: Pick<StackResult, "At" | "Problem">;
}

export interface StackRestoreAnswer extends StackDataPlan {
  readonly Backup: StackBackup;
  /** The job's id; absent after a dry run. */
  readonly ID?: string;
}

/** A piece of a record, at `offset`. The last piece names the record's snapshots and version. */
export interface RecordPiece {
  readonly offset: number;
  readonly text?: string;
  readonly last?: {
    readonly parts: readonly string[];
    readonly images?: readonly string[];
    readonly version?: number;
  };
}

/** Encrypts records on the managers, because they have secrets and say what a restore runs. */
export interface RecordSeal {
  seal(text: string, password: string): Promise<string>;
  open(sealed: string, password: string): Promise<string>;
}

type Passwords = Pick<BackupRepository, "Password" | "StatePassword" | "OldPasswords"> | undefined;

/**
 * The person's password, with which records are encrypted. It is `StatePassword` once the nodes
 * have a password of their own, and `Password` until then. Empty without a repository.
 */
export const sealingPassword = (repository: Passwords): string =>
  repository?.StatePassword ?? repository?.Password ?? "";

/**
 * Reads a record piece by piece, and decrypts it with the present or an old password.
 * @throws FleetError invalid
 */
export async function recordFrom(
  ask: (offset: number) => Promise<{ readonly Text: string; readonly IsLast: boolean }>,
  seal: RecordSeal,
  repository: Passwords,
): Promise<StackRecord> {
  let text = "";
  while (text.length <= MAX_RECORD_CHARS) {
    const { Text, IsLast } = await ask(text.length);
    text += Text;
    if (IsLast || Text === "") break;
  }
  let plain: string | undefined;
  for (const password of [sealingPassword(repository), ...repository?.OldPasswords ?? []]) {
    plain ??= await seal.open(text, password).catch(() => undefined);
  }
  if (plain === undefined) {
    throw new FleetError(
      "invalid",
      "the backup's version was sealed with another password, or was changed: give fleet volume repository the password of that time, or bring back only the data with fleet volume restore --snapshot",
    );
  }
  return decode(StackRecord, maybeJson(plain), "the backup's record");
}

/**
 * The time of a backup that the volume's own record does not know. That record is dropped while
 * empty data is unused, as during a restart, and it begins anew with the restore of removed data.
 */
export function unrecordedBackupAt(
  view: View,
  stack: string | undefined,
  { volume, place }: { readonly volume: Volume; readonly place: VolumePlace },
): string | undefined {
  const restoredFrom = place.GoneAt || place.AnewAt ? undefined : place.RestoredFrom;
  if (volume.LastBackup || stack === undefined) return restoredFrom;
  const { GoodBackup, Filled = [] } = view.get("backup", stack) ?? {};
  const wasSavedEmpty = GoodBackup?.Names?.includes(volume.ID) && !Filled.includes(volume.ID);
  const isSaved = GoodBackup && (wasSavedEmpty || wasSavedBeforeMove(view, stack, volume.ID));
  return isSaved ? GoodBackup.At : restoredFrom;
}
