/**
 * The ledger: the leader's records of a node's data, and what the node has seen since. It is a file
 * beside the volumes, so it outlasts the agent, the managers and their backups.
 */
import type { Faults } from "@/src/base/faults.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import {
  type DataAssignment,
  type DataRecord,
  generationOf,
} from "@/src/model/data/data_records.ts";
import type { Assignments } from "@/src/model/calls/session.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { type Flaw, flawOf } from "../core/data_check.ts";
import { type FolderRecord, goneMounts } from "../core/folder_record.ts";
import {
  type Inspection,
  isKnown,
  lastKnown,
  type Seen,
  seenAfter,
  seenAfterFlaw,
  seenOf,
} from "../core/seen_data.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";

const MAX_REMOTE = 1_000;
const MAX_FOLDERS = 2_000;

/** The stored file. The leader's records bound its size; `remote` and `folders` have own limits. */
export interface Entries {
  /** The leader's newest records of this node's data. */
  readonly current?: DataAssignment | undefined;
  /**
   * The last records from a leader that knew the data. They are kept only while the present leader
   * may not know it, as after a restore of the cluster from a backup.
   */
  readonly before?: DataAssignment | undefined;
  /** What the node itself has last seen, by the name of the data. */
  readonly seen: Readonly<Record<string, Seen>>;
  /** The tasks' folders that were last seen on a network file system. */
  readonly remote?: readonly string[] | undefined;
  /** The mounts of the tasks' folders, by path. The record that changed last is at the end. */
  readonly folders?: Readonly<Record<string, FolderRecord>> | undefined;
}

export interface LedgerStorage {
  read(signal: AbortSignal): Promise<Entries | undefined>;
  /** Calls do not overlap. */
  write(entries: Entries): Promise<void>;
}

/** Changes take effect in memory at once, and are written in the background. */
export class Ledger {
  readonly #storage: LedgerStorage;
  readonly #faults: Faults | undefined;
  /** Undefined until `open` has read the file. */
  #entries: Entries | undefined;
  /**
   * The leader's newest records, if they came before the file was read. Null if the leader has said
   * that it has none, and undefined if it has said nothing yet.
   */
  #pendingAssignment: DataAssignment | null | undefined;
  #writing: Promise<void> | undefined;

  constructor(storage: LedgerStorage, faults?: Faults) {
    this.#storage = storage;
    this.#faults = faults;
  }

  /**
   * Reads the file. Call this before any other method but `apply` and `unexamined`.
   * @throws FleetError while the engine is away
   */
  async open(signal: AbortSignal): Promise<void> {
    if (this.#entries) return;
    const stored = await this.#storage.read(signal);
    if (this.#entries) return;
    this.#entries = stored ?? { seen: {} };
    if (this.#pendingAssignment !== undefined) this.#takeAssignment(this.#pendingAssignment);
  }

  /**
   * Takes the data records from a message of the leader. A complete list without any clears them.
   */
  apply({ kind, update, remove }: Assignments): void {
    const item = update.find((item) => item.kind === "data");
    if (item || kind === "complete" || remove.some((item) => item.kind === "data")) {
      this.#takeAssignment(item ?? null);
    }
  }

  /** `current` is null if the leader has no records of this node's data. */
  #takeAssignment(current: DataAssignment | null): void {
    if (!this.#entries) {
      this.#pendingAssignment = current;
      return;
    }
    const { seen, remote, folders } = this.#entries;
    if (!current || current.unheard.length > 0) {
      // This leader may not know the data, so the node forgets nothing.
      const before = trustedRecords(this.#entries);
      this.#store({ current: current ?? undefined, before, seen, remote, folders });
      return;
    }
    // This leader knows the data, so `before` goes. So do the node's entries for data that has no
    // record any more, or has a new generation.
    const stillValid = current.records.flatMap(({ Name, Own }) => {
      const entry = seenOf(Own, this.#seen(Name));
      return entry ? [[Name, entry] as const] : [];
    });
    this.#store({ current, seen: Object.fromEntries(stillValid), remote, folders });
  }

  #store(entries: Entries): void {
    if (JSON.stringify(entries) === JSON.stringify(this.#entries)) return;
    this.#entries = entries;
    this.#writing ??= this.#write();
  }

  /** One more write covers all changes during a write. After a failure, the next change retries. */
  async #write(): Promise<void> {
    let written: Entries | undefined;
    while (written !== this.#entries) {
      written = this.#entries!;
      await this.#storage.write(written).catch((error: unknown) =>
        this.#faults?.note("state-unstored", error)
      );
    }
    this.#writing = undefined;
  }

  /** Resolves when all changes are on the disk. */
  async flush(): Promise<void> {
    await this.#writing;
  }

  #seen(name: string): Seen | undefined {
    const { seen } = this.#entries!;
    return Object.hasOwn(seen, name) ? seen[name] : undefined;
  }

  /** The nodes that have not reported their data since the cluster was restored. */
  get unheard(): readonly string[] {
    return this.#entries!.current?.unheard ?? [];
  }

  /** The names of the data that a task must find. */
  needsOf(taskId: string): readonly string[] {
    return this.#entries!.current?.needs[taskId] ?? [];
  }

  /**
   * The data that its slots have left for other data. The data of this node's tasks counts too,
   * because a node that is cut off has not heard of its failover.
   */
  possiblyLeft(): string[] {
    const { current, before } = this.#entries!;
    return [current, before].filter((told) => told !== undefined).flatMap(({ records, needs }) => [
      ...records.filter(({ Own }) => Own.Users.length === 0).map(({ Name }) => Name),
      ...Object.values(needs).flat(),
    ]);
  }

  blanksOf(names: readonly string[]): Blank[] {
    return this.#entries?.current?.blanks?.filter(({ Name }) => names.includes(Name)) ?? [];
  }

  recordsOf(names: readonly string[]): DataRecord[] {
    return this.#entries!.current?.records.filter(({ Name }) => names.includes(Name)) ?? [];
  }

  /** The data in which the node has seen no files yet, or has not searched for a database. */
  unexamined(): string[] {
    return (this.#entries?.current?.records ?? []).filter(({ Name, Own }) => {
      const { isFilled, traits } = seenOf(Own, this.#seen(Name)) ?? {};
      return Own.Users.length > 0 && (!isFilled || traits?.IsDatabase === undefined);
    }).map(({ Name }) => Name);
  }

  /** What the node, or else the leader, has last seen of the data. Undefined without a record. */
  last(name: string): Seen | undefined {
    const [record] = this.recordsOf([name]);
    return record && lastKnown(record.Own, this.#seen(name));
  }

  /** The mount points inside the data that have lost their mounts. */
  barePoints(found: readonly NodeData[]): string[] {
    return found.flatMap((data) => {
      const last = this.last(data.name);
      if (!last) return [];
      return goneMounts(last, data).filter((point) => isInside(point, data.traits!.Path));
    });
  }

  /**
   * The generation of each volume or folder, by its name. It changes when the data is moved or
   * restored.
   */
  generations(): Map<string, string> {
    const records = this.#entries!.current?.records ?? [];
    return new Map(records.map(({ Name, Own }) => [Name, generationOf(Own.Users)]));
  }

  /** Whether an inspection of the record's data could find a flaw. */
  knows({ Name, Own }: DataRecord): boolean {
    return isKnown(Own, lastKnown(Own, this.#seen(Name)));
  }

  /**
   * Compares the data that was found with the records, and remembers what is in order. A record's
   * `Own` is the leader's view of the data on this node. Its `Users` are the replicas that use it.
   * @param isAsked whether the inspection has covered a name
   * @returns the data, each with its `flaw`, or with the generation in which it is sound
   */
  compare(
    found: readonly NodeData[],
    isAsked: (name: string) => boolean,
    factsOf: (name: string) => Omit<Inspection, "found">,
  ): NodeData[] {
    const results = new Map(found.map((data) => [data.name, data]));
    const seen = new Map(Object.entries(this.#entries!.seen));
    // After a restore of the cluster, the records can be outdated until all nodes have reported.
    const records = this.unheard.length > 0 ? [] : this.#entries!.current?.records ?? [];
    for (const { Name: name, Own: own } of records) {
      if (!isAsked(name) || own.Users.length === 0) continue;
      const data = results.get(name);
      const last = lastKnown(own, seen.get(name));
      const inspection = { ...factsOf(name), found: data };
      const flaw = flawOf(own, last, inspection);
      if (flaw) {
        this.#markFolderFlawed(name);
        results.set(name, withFlaw(data ?? absentData(name), flaw, last.generation));
        seen.set(name, seenAfterFlaw(last, inspection));
      } else if (data?.traits) {
        const next = seenAfter(last, data, inspection);
        seen.set(name, next);
        results.set(name, { ...data, traits: next.traits!, soundIn: last.generation });
      } else if (!data && last.traits?.IsOnRam) {
        // Data on a RAM disk goes at every reboot, so its absence counts as sound.
        results.set(name, { ...absentData(name), traits: last.traits, soundIn: last.generation });
      }
    }
    this.#store({ ...this.#entries!, seen: Object.fromEntries(seen) });
    return [...results.values()];
  }

  #markFolderFlawed(path: string): void {
    const record = this.folder(path);
    if (record) this.noteFolders(new Map([[path, { ...record, hasFlaw: true }]]));
  }

  /** Remembers that the folders `remote` are on a network file system, and that `local` are not. */
  noteRemote(remote: readonly string[], local: readonly string[] = []): void {
    const entries = this.#entries!;
    const known = [...new Set([...entries.remote ?? [], ...remote])];
    if (known.length === 0) return;
    const kept = known.filter((folder) => !local.includes(folder)).slice(-MAX_REMOTE);
    this.#store({ ...entries, remote: kept });
  }

  wasRemote(folder: string): boolean {
    return this.#entries!.remote?.includes(folder) ?? false;
  }

  /** Which mounts held the folder when a task last used it. */
  folder(path: string): FolderRecord | undefined {
    const { folders = {} } = this.#entries!;
    return Object.hasOwn(folders, path) ? folders[path] : undefined;
  }

  /** Stores which mounts hold these folders. Returns whether any record is new or has changed. */
  noteFolders(records: ReadonlyMap<string, FolderRecord>): boolean {
    const changed = [...records].filter(([path, record]) => !isSameJson(record, this.folder(path)));
    if (changed.length === 0) return false;
    const entries = this.#entries!;
    const others = Object.entries(entries.folders ?? {}).filter(([path]) => !records.has(path));
    const folders = Object.fromEntries([...others, ...records].slice(-MAX_FOLDERS));
    this.#store({ ...entries, folders });
    return true;
  }

  /**
   * The records that this node had before the cluster was restored, with what it has seen since.
   * Empty if they were made for another node id.
   */
  recall(nodeId: string): DataRecord[] {
    const before = trustedRecords(this.#entries!);
    if (before?.nodeId !== nodeId) return [];
    return before.records.map((record) => {
      const own = { ...record.Own };
      const seen = seenOf(record.Own, this.#seen(record.Name));
      if (seen?.birth) own.Birth = seen.birth;
      if (seen?.isFilled) own.Filled = true;
      if (seen?.traits) own.Traits = seen.traits;
      return { ...record, Own: own };
    });
  }
}

/**
 * The records that a restored cluster must learn. A leader that still waits for other nodes can give
 * this node new data, and a second restore must not forget that.
 */
function trustedRecords({ current, before }: Entries): DataAssignment | undefined {
  if (!before || !current || before.nodeId !== current.nodeId) return before ?? current;
  const byName = new Map(before.records.map((record) => [record.Name, record]));
  for (const record of current.records) {
    const known = byName.get(record.Name);
    if (!known || lastUse(record) > lastUse(known)) byName.set(record.Name, record);
  }
  return { ...before, records: [...byName.values()] };
}

/** The time at which a slot has last got the data, on this node or another. */
function lastUse({ Own, Others }: DataRecord): string {
  return [Own, ...Others].flatMap(({ Users }) => Users.map(({ At }) => At)).sort().at(-1) ?? "";
}

const absentData = (name: string): NodeData => ({ name, isShared: false, isEmpty: true });

function withFlaw(
  data: NodeData,
  { kind, mount, hasDiskFailed }: Flaw,
  generation: string,
): NodeData {
  const flaw = {
    kind,
    generation,
    ...(mount && { mount }),
    ...(hasDiskFailed && { hasDiskFailed }),
  };
  return { ...data, flaw };
}
