/** Turns restic's snapshots into the lists of backups that people see. */
import { timeMs } from "@/src/model/meta.ts";
import { linkedBySlots, type Snapshot } from "../../records/model/snapshot.ts";
import type { StackBackup } from "../../records/model/stack_backup.ts";
import { lossesByBackup, lossFields } from "../core/find_losses.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import { shortResticId } from "../model/restic_ids.ts";
import {
  contentsOf,
  hasTag,
  missingField,
  nodeOf,
  type Part,
  partsOf,
  valuesOf,
} from "./read_tags.ts";
import type { Restic } from "./restic.ts";
import { lossesOf, lossesOfStacks, separateFailed, stackBackupsIn } from "./snapshot_history.ts";
import { type Listed, listSnapshots } from "./snapshot_list.ts";
import { PART, RECORD, SET, STACK, STATE, VERSION, VOID, WHOLE } from "./tag_names.ts";
import { type OriginFields, SnapshotOrigins } from "./snapshot_origins.ts";

/** Data in a snapshot that a person can restore by itself. */
interface Restorable {
  readonly snapshot: Listed;
  /** The record of a stack's backup, or else the snapshot itself. */
  readonly backup: Listed;
  /** The volumes and folders that come back together. */
  readonly parts: readonly Part[];
  /** The fields of a list's entry that describe the backup to which the snapshot belongs. */
  readonly backupFields: Pick<Snapshot, "Stack" | "Moment" | "Missing">;
}

export class BackupLists {
  readonly #restic: Restic;
  readonly #access: RepositoryAccess;

  constructor(restic: Restic, access: RepositoryAccess) {
    this.#restic = restic;
    this.#access = access;
  }

  /**
   * The snapshots of one volume or folder, newest first; without a name, those of all. A
   * snapshot of several names has an entry for each.
   */
  async list(name: string | undefined, signal: AbortSignal): Promise<Snapshot[]> {
    const { found, origins } = await this.#find([WHOLE, SET, VOID, PART, RECORD], signal);
    const restorables = restorablesIn(found);
    const snapshots = new Set(restorables.map(({ snapshot }) => snapshot));
    // A "loss" is data that one backup has and the next lacks, as after a volume was emptied.
    const losses = lossesByBackup(lossesOf([...snapshots], origins));
    const originOf = origins.fieldsFor(
      restorables.flatMap(({ backup, parts }) => parts.map(({ name }) => ({ backup, name }))),
    );
    return restorables
      .filter(({ parts }) => name === undefined || parts.some((part) => part.name === name))
      .flatMap((restorable) => this.#entriesOf(restorable, losses, originOf));
  }

  /**
   * One entry of the list for each volume or folder. `With` names the data that comes back together
   * with it.
   */
  #entriesOf(
    { snapshot, backup, parts, backupFields }: Restorable,
    losses: ReturnType<typeof lossesByBackup>,
    originOf: OriginFields,
  ): Snapshot[] {
    const ID = shortResticId(snapshot.id);
    const Node = nodeOf(snapshot.tags);
    const names = parts.map((part) => part.name);
    const Bytes = snapshot.summary?.total_bytes_processed;
    const contents = contentsOf(snapshot.tags);
    return parts.map((part) => ({
      ID,
      Volume: part.name,
      ...(Node === undefined ? {} : { Node }),
      ...(parts.length > 1 ? { With: names.filter((other) => other !== part.name) } : {}),
      ...(part.slots.length > 0 ? { Slots: part.slots } : {}),
      ...originOf(backup, part.name),
      ...backupFields,
      ...lossFields(losses, ID, part.name),
      Time: inWholeSeconds(snapshot.time),
      ...(contents.get(part.name)?.bytes === 0 && { IsEmpty: true }),
      ...(Bytes === undefined ? {} : { Bytes }),
    }));
  }

  /**
   * The backups of the stack `only`, or of all stacks, newest first. A backup is left out if a
   * snapshot that its record names is gone.
   */
  async stacks(signal: AbortSignal, only?: string): Promise<StackBackup[]> {
    const tags = only === undefined ? [PART, RECORD] : [STACK + only];
    const { found, origins } = await this.#find(tags, signal);
    const backups = stackBackupsIn(found);
    const losses = lossesByBackup(lossesOfStacks(backups, origins));
    const originOf = origins.fieldsFor(backups.map((backup) => ({ backup, name: backup.stack })));
    return backups.map((backup) => {
      const { id, stack: Stack, tags, parts } = backup;
      const Version = Number(valuesOf(tags, VERSION)[0]);
      return {
        ID: shortResticId(id),
        Stack,
        // The record is written last, so the first snapshot of data has the backup's true time.
        Time: inWholeSeconds(parts[0]!.time),
        ...(Number.isSafeInteger(Version) && { Version }),
        Names: [...new Set(parts.flatMap(partsOf).map(({ name }) => name))].sort(),
        Nodes: parts.flatMap((part) => nodeOf(part.tags) ?? []).sort(),
        ...originOf(backup, Stack),
        ...lossFields(losses, shortResticId(id)),
        ...missingField(tags),
      };
    });
  }

  /** The snapshots that have any of the tags, and whose they are. */
  async #find(
    tags: readonly string[],
    signal: AbortSignal,
  ): Promise<{ found: Listed[]; origins: SnapshotOrigins }> {
    const all = await listSnapshots(this.#restic, { tags: [...tags, STATE], signal });
    const found = all.filter((snapshot) => !hasTag(snapshot, STATE));
    return { found, origins: new SnapshotOrigins(all, this.#access) };
  }
}

/** The data that can be restored from these snapshots, newest first. */
function restorablesIn(found: readonly Listed[]): Restorable[] {
  // `sound` leaves out the snapshots of failed backups.
  const ofVolumes = separateFailed(found).sound
    .filter((snapshot) => !hasTag(snapshot, PART) && !hasTag(snapshot, RECORD))
    .map((snapshot) => ({
      snapshot,
      backup: snapshot,
      parts: partsOf(snapshot),
      backupFields: missingField(snapshot.tags),
    }));
  // One task's data can come back without the other data that its stack had on the node. So each
  // snapshot is split into groups of data that the same replicas (slots) use.
  const ofStacks = stackBackupsIn(found).flatMap((backup) => {
    const backupFields = {
      Stack: backup.stack,
      Moment: shortResticId(backup.id),
      ...missingField(backup.tags),
    };
    return backup.parts.flatMap((snapshot) =>
      linkedBySlots(partsOf(snapshot)).map((parts) => ({ snapshot, backup, parts, backupFields }))
    );
  });
  return [...ofVolumes, ...ofStacks].sort((a, b) =>
    timeMs(b.snapshot.time) - timeMs(a.snapshot.time)
  );
}

const inWholeSeconds = (time: string): string => time.replace(/\.\d+/, "");
