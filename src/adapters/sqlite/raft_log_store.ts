import { assert, must } from "../../base/assert.ts";
import { FleetError } from "../../base/errors.ts";
import { entryBytes } from "../../core/raft/size.ts";
import type {
  ConfState,
  Entry,
  HardState,
  RaftLogStorage,
  Snapshot,
} from "../../core/raft/types.ts";
import { type RecordKeys, recordKeys } from "../crypto/record_keys.ts";
import { BrokenSeal } from "../crypto/sealing.ts";
import { Database, removeDatabase } from "./database.ts";
import { EMPTY_LOG, type LogState, MissingParts, partsOf, RaftRows } from "./raft_rows.ts";
import { RecentEntries } from "./recent_entries.ts";
import { RAFT_FORMAT, type RaftSchema } from "./schema.ts";
import { damaged } from "./sqlite_error.ts";
import { WriteMark } from "./write_mark.ts";
import { AFTER_DAMAGE } from "../../base/after_damage.ts";

/** Rows per read when old entries are read from disk. */
const READ_ROWS = 64;
/** Old entries are removed in transactions of this size, so that heartbeats are not delayed. */
const COMPACT_ROWS = 1_000;

/** After a key change, entries are re-encrypted in transactions of this size (a few ms each). */
const RESEAL_ROWS = 200;

const NO_CONF: ConfState = { voters: [], learners: [] };

/** The changes that raft's core hands over in one `Ready`, for the log to store. */
export interface LogBatch {
  readonly entries: readonly Entry[];
  readonly hardState: HardState | undefined;
  readonly snapshot: Snapshot | undefined;
  /** False when only the commit index changed, which can wait for the next write. */
  readonly mustSync?: boolean;
}

export interface LogOptions {
  readonly recentMaxBytes?: number;
}

/**
 * Stores the raft log, hard state and newest snapshot on disk. Every record is encrypted and bound
 * to its row: a record moved to another row cannot be decrypted. An `append` needs at most one
 * transaction and one sync. Reads are synchronous, because raft's core needs the results at once.
 * Recent entries are served from memory.
 */
export class RaftLogStore implements RaftLogStorage {
  readonly #path: string;
  readonly #database: Database<RaftSchema>;
  readonly #rows: RaftRows;
  readonly #mark: WriteMark;
  readonly #recent: RecentEntries;
  #state: LogState = EMPTY_LOG;
  /** Terms of the entries after `#state.baseIndex`. */
  #terms: number[] = [];
  #snapshot: Snapshot | undefined;
  /** Whether `#state` is newer than the stored row. */
  #unsaved = false;
  #saving = false;
  #memory: unknown;
  /** Whether the next write must save `#memory`, this node's record of the other members. */
  #memoryWaits = false;
  #closed = false;

  /**
   * Creates the empty log of a new member.
   * @throws FleetError conflict when there is a log already, unavailable (disk full)
   */
  static create(path: string, key: RecordKeys | Uint8Array): RaftLogStore {
    Database.create<RaftSchema>(path, RAFT_FORMAT, (database) => {
      database.transaction(() => new RaftRows(database, recordKeys(key)).saveState(EMPTY_LOG));
      // Remove any write mark (the file that counts transactions) that an earlier log left behind.
      // The old mark's higher count would make `open` refuse the new log as an outdated copy.
      RaftLogStore.#forgetMark(path);
    });
    return RaftLogStore.open(path, key);
  }

  /**
   * Opens a member's log and checks every record.
   * @throws FleetError corrupt, naming what is missing, damaged or outdated; conflict (in use),
   * unavailable (disk full)
   */
  static open(
    path: string,
    key: RecordKeys | Uint8Array,
    options: LogOptions = {},
  ): RaftLogStore {
    const database = Database.open<RaftSchema>(path, RAFT_FORMAT);
    try {
      return new RaftLogStore(path, database, recordKeys(key), options);
    } catch (error) {
      database.close();
      throw error;
    }
  }

  /** Removes a log and all its files. */
  static remove(path: string): void {
    removeDatabase(path);
    RaftLogStore.#forgetMark(path);
  }

  static #forgetMark(path: string): void {
    removeDatabase(WriteMark.pathOf(path));
  }

  private constructor(
    path: string,
    database: Database<RaftSchema>,
    keys: RecordKeys,
    { recentMaxBytes }: LogOptions,
  ) {
    this.#path = path;
    this.#database = database;
    this.#rows = new RaftRows(database, keys);
    this.#recent = new RecentEntries(recentMaxBytes);
    this.#mark = WriteMark.open(path);
    try {
      this.#database.read(() => this.#load());
    } catch (error) {
      this.#mark.close();
      if (error instanceof MissingParts || error instanceof BrokenSeal) {
        throw this.#damaged(error.message, error);
      }
      throw error;
    }
    if (this.#unsaved) this.#saveQuietly();
  }

  #damaged(detail: string, cause?: unknown): FleetError {
    return damaged(this.#path, detail, cause);
  }

  #load(): void {
    const state = this.#rows.loadState();
    if (!state) throw this.#damaged("its raft state is missing");
    this.#state = state;
    this.#snapshot = this.#rows.loadSnapshot();
    this.#memory = this.#rows.loadMemory();
    let next = state.baseIndex + 1;
    for (const entry of this.#rows.entries(0, -1)) {
      if (entry.index !== next) throw this.#missing(next, entry.index - 1);
      if (next > state.lastIndex && !continues(state, this.term(next - 1), entry)) {
        throw this.#missing(next, next - 1);
      }
      next++;
      this.#terms.push(entry.term);
      this.#recent.push(entry);
    }
    if (next <= state.lastIndex) throw this.#missing(next, state.lastIndex);
    const uncounted = next - 1 - state.lastIndex;
    this.#state = { ...state, lastIndex: next - 1, writes: state.writes + uncounted };
    this.#unsaved = uncounted > 0;
    const confirmed = this.#mark.read() ?? 0;
    if (this.#state.writes < confirmed) throw this.#older(this.#state.writes, confirmed);
    const covered = this.#snapshot?.meta.index ?? 0;
    if (covered < state.baseIndex) {
      throw this.#damaged(
        `the snapshot that replaced the entries up to ${state.baseIndex} is missing`,
      );
    }
    if (state.lastIndex < state.hardState.commit) {
      throw this.#damaged(
        `the log ends at entry ${state.lastIndex}, but entry ${state.hardState.commit} was committed`,
      );
    }
  }

  #missing(first: number, last: number): FleetError {
    return this.#damaged(
      last < first
        ? `raft log entry ${last + 1} does not belong there`
        : first === last
        ? `raft log entry ${first} is missing`
        : `raft log entries ${first} to ${last} are missing`,
    );
  }

  #older(writes: number, confirmed: number): FleetError {
    return new FleetError(
      "corrupt",
      `${this.#path} is older than what this node has confirmed (write ${writes} of ${confirmed}): its -wal file was lost or damaged, or an old copy was put in its place; ` +
        `bring the newer files back; only on the single manager of a cluster, and to accept that the last changes are lost, remove ${
          WriteMark.pathOf(this.#path)
        }; otherwise ${AFTER_DAMAGE}`,
    );
  }

  initialState(): { hardState: HardState; conf: ConfState } {
    return { hardState: this.#state.hardState, conf: this.#snapshot?.meta.conf ?? NO_CONF };
  }

  firstIndex(): number {
    return this.#state.baseIndex + 1;
  }

  lastIndex(): number {
    return this.#state.lastIndex;
  }

  term(index: number): number | undefined {
    if (index === this.#state.baseIndex) return this.#state.baseTerm;
    return this.#terms[index - this.#state.baseIndex - 1];
  }

  entries(lo: number, hi: number, maxBytes: number): readonly Entry[] {
    assert(
      lo >= this.firstIndex(),
      `entry ${lo} is compacted; the first one is ${this.firstIndex()}`,
    );
    assert(hi <= this.lastIndex() + 1, `entry ${hi - 1} is beyond the last one`);
    const out: Entry[] = [];
    let bytes = 0;
    for (let index = lo; index < hi;) {
      const recent = this.#recent.get(index);
      for (const entry of recent ? [recent] : this.#readOld(index, hi)) {
        bytes += entryBytes(entry);
        if (bytes > maxBytes && out.length > 0) return out;
        out.push(entry);
        index++;
      }
    }
    return out;
  }

  /** Reads entries from disk, beginning with `index`. Returns at least one entry. */
  #readOld(index: number, hi: number): Entry[] {
    const found = this.#database.read(() => [
      ...this.#rows.entries(index, Math.min(hi - index, READ_ROWS)),
    ]);
    if (found[0]?.index !== index) throw this.#missing(index, index);
    return found;
  }

  snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /**
   * Writes a batch in one transaction, or keeps it in memory if only the commit index changed. New
   * entries replace all stored entries from the first new index on; a snapshot replaces the whole
   * log.
   * @throws FleetError unavailable (disk full): nothing was changed, and the call can be repeated;
   * internal (failing disk): the state of the disk is unknown
   */
  append({ entries, hardState, snapshot, mustSync = true }: LogBatch): void {
    if (!mustSync && entries.length === 0 && !snapshot) {
      if (!hardState) return;
      this.#state = { ...this.#state, hardState };
      this.#unsaved = true;
      return;
    }
    const before = this.#state;
    const baseIndex = snapshot ? snapshot.meta.index : before.baseIndex;
    const baseTerm = snapshot ? snapshot.meta.term : before.baseTerm;
    const end = snapshot ? baseIndex : before.lastIndex;
    const first = entries[0]?.index ?? end + 1;
    assert(first > baseIndex, `entry ${first} is compacted already`);
    assert(first <= end + 1, `there is a gap before entry ${first}`);
    let next = first;
    for (const entry of entries) {
      assert(entry.index === next++, `entry ${entry.index} is not the next one`);
    }
    const state = {
      hardState: hardState ?? before.hardState,
      baseIndex,
      baseTerm,
      lastIndex: next - 1,
    };
    this.#write(state, () => {
      if (snapshot) this.#replaceAll(snapshot);
      else if (first <= end) this.#rows.cutEntriesFrom(first);
      for (const entry of entries) this.#rows.insertEntry(entry);
    });
    if (snapshot) {
      this.#snapshot = snapshot;
      this.#terms = [];
      this.#recent.cutFrom(0);
    } else if (first <= end) {
      this.#terms.length = first - baseIndex - 1;
      this.#recent.cutFrom(first);
    }
    for (const entry of entries) {
      this.#terms.push(entry.term);
      this.#recent.push(entry);
    }
  }

  #replaceAll(snapshot: Snapshot): void {
    const parts = partsOf(snapshot.data);
    this.#rows.cutEntriesFrom(0);
    this.#rows.dropParts(snapshot.meta.index);
    for (let part = 0; part < parts; part++) {
      this.#rows.savePart(snapshot.meta.index, part, snapshot.data);
    }
    this.#rows.saveSnapshot(snapshot.meta, parts);
    this.#rows.dropPartsExcept(snapshot.meta.index);
  }

  /**
   * Stores a snapshot of the applied state. Then removes the entries before `keepFrom` that the
   * snapshot covers. A large snapshot is written in parts, so that other log writes can run between
   * the parts. The previous snapshot stays valid until the last part is written. Calls must not
   * overlap.
   * @throws FleetError unavailable (disk full)
   */
  async saveSnapshot(snapshot: Snapshot, keepFrom: number): Promise<void> {
    assert(!this.#saving, "another snapshot is being written");
    const { meta, data } = snapshot;
    const parts = partsOf(data);
    // While this snapshot is written, the leader may send a newer one, or the log may be closed.
    const obsolete = () => this.#closed || (this.#snapshot?.meta.index ?? 0) >= meta.index;
    if (obsolete()) return;
    assert(this.term(meta.index) === meta.term, `the log has no entry ${meta.index} of that term`);
    this.#saving = true;
    try {
      this.#database.transaction(() => {
        this.#rows.dropPartsExcept(this.#snapshot?.meta.index ?? 0);
        this.#rows.savePart(meta.index, 0, data);
      });
      for (let part = 1; part < parts; part++) {
        await otherWork();
        if (obsolete()) return;
        this.#database.transaction(() => this.#rows.savePart(meta.index, part, data));
      }
      this.#write(this.#state, () => this.#rows.saveSnapshot(meta, parts));
      this.#snapshot = snapshot;
      await this.#compact(Math.min(keepFrom, meta.index + 1));
    } finally {
      this.#saving = false;
    }
  }

  /** Removes the entries before `keepFrom` in small steps. */
  async #compact(keepFrom: number): Promise<void> {
    while (!this.#closed && this.firstIndex() < keepFrom) {
      const baseIndex = Math.min(keepFrom - 1, this.#state.baseIndex + COMPACT_ROWS);
      const baseTerm = must(this.term(baseIndex), `term of entry ${baseIndex}`);
      const dropped = baseIndex - this.#state.baseIndex;
      this.#write(
        { ...this.#state, baseIndex, baseTerm },
        () => this.#rows.cutEntriesBefore(baseIndex + 1),
      );
      this.#terms.splice(0, dropped);
      this.#recent.cutBefore(baseIndex + 1);
      if (this.firstIndex() < keepFrom) await otherWork();
    }
  }

  /**
   * Returns this node's record of the other members, as saved by {@link keepMemory}. The record
   * survives restarts. Returns undefined if no record was ever saved.
   */
  memory<T>(): T | undefined {
    return this.#memory as T | undefined;
  }

  /**
   * Replaces this node's record of the other members. The record must be JSON data. It is saved
   * with the log's next write, or at once if `now` is set.
   * @throws FleetError as {@link append}, if `now` is set
   */
  keepMemory(record: unknown, now: boolean): void {
    this.#memory = record;
    this.#memoryWaits = true;
    if (now) this.#write(this.#state, () => {});
  }

  /**
   * Calls `run` in a transaction that also stores `state`. On the next start, the stored state is
   * compared with the log's records to detect whether any are missing.
   */
  #write(state: Omit<LogState, "writes">, run: () => void): void {
    assert(!this.#closed, "the log is closed");
    const next = { ...state, writes: this.#state.writes + 1 };
    this.#database.transaction(() => {
      run();
      this.#rows.saveState(next);
      if (this.#memoryWaits) this.#rows.saveMemory(this.#memory);
    });
    this.#state = next;
    this.#unsaved = this.#memoryWaits = false;
    this.#mark.write(next.writes);
  }

  /**
   * Re-encrypts every record with the current key. Works in small steps, so that other log writes
   * can run between them. Returns false if the log was closed before the last step.
   * @throws FleetError as {@link append}; the records of finished steps keep the new key
   */
  async reseal(): Promise<boolean> {
    const step = async (run: () => void) => {
      if (this.#closed) return false;
      this.#write(this.#state, run);
      await otherWork();
      return !this.#closed;
    };
    for (let index: number | undefined = 0; index !== undefined;) {
      const from: number = index;
      const ok = await step(() => {
        const last = this.#rows.resealEntries(from, RESEAL_ROWS);
        index = last === undefined ? undefined : last + 1;
      });
      if (!ok) return false;
    }
    for (let at: { index: number; part: number } | undefined = { index: -1, part: -1 }; at;) {
      const after: { index: number; part: number } = at;
      if (!await step(() => at = this.#rows.resealPart(after))) return false;
    }
    return await step(() => {
      this.#rows.resealSnapshot();
      if (this.#memory !== undefined) this.#rows.saveMemory(this.#memory);
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  close(): void {
    if (this.#closed) return;
    if (this.#unsaved || this.#memoryWaits) this.#saveQuietly();
    this.#closed = true;
    this.#mark.close();
    this.#database.close();
  }

  /**
   * Saves the state that is only in memory. Otherwise this node would have to learn the commit
   * index from the other members after its next start.
   */
  #saveQuietly(): void {
    try {
      this.#write(this.#state, () => {});
    } catch {
      // The disk may be full. Nothing is lost, because confirmed writes are on disk already.
    }
  }
}

/**
 * Whether `entry` may follow an entry of term `lastTerm` although the state row does not count it.
 * A crash leaves such entries where the row lags. Both must come from the current term's leader:
 * an entry that the log once dropped has an older term, so it cannot be put back unnoticed.
 */
function continues(state: LogState, lastTerm: number | undefined, entry: Entry): boolean {
  return entry.type === "normal" && entry.term === lastTerm && entry.term === state.hardState.term;
}

/**
 * Pause between two steps of a snapshot, a compaction or a change of the key. Each step syncs to
 * disk, so the pause keeps the disk mostly free for appending new entries.
 */
const PAUSE_MS = 10;

function otherWork(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
}
