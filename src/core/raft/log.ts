import { assert, must } from "../../base/assert.ts";
import { entryBytes, limitSize } from "./size.ts";
import type { Entry, RaftLogStorage, Snapshot, SnapshotMeta } from "./types.ts";

/** Bytes of entries read at a time when scanning the uncommitted end of the stored log. */
const SCAN_BYTES = 4 * 1024 * 1024;

/**
 * The replicated log. The first part is persisted and read from storage. After it comes the
 * unstable part, which may not be persisted yet.
 *
 * Invariants: `applied <= applying <= committed <= lastIndex`; entries up to `committed` never
 * change; `#unstable[i].index === #offset + i`; `stable < #offset + #unstable.length`.
 */
export class RaftLog {
  readonly #storage: RaftLogStorage;
  #unstable: Entry[] = [];
  #offset: number;
  /** A snapshot from the leader that is not persisted yet. */
  #snapshot: Snapshot | undefined;
  /** The write in progress (from `beginWrite` to `acceptWritten`): its last index and snapshot. */
  #writing: { last: number; snapshot: Snapshot | undefined } | undefined;
  /** Up to this index, the log on disk equals this log. */
  #stable: number;
  #committed: number;
  /**
   * Indexes of membership changes that are not applied yet, ascending. Changes that were already
   * committed at startup are left out.
   */
  readonly #confIndexes: number[] = [];
  #applying: number;
  #applied: number;

  constructor(storage: RaftLogStorage, committed: number, applied: number) {
    this.#storage = storage;
    this.#stable = storage.lastIndex();
    this.#offset = this.#stable + 1;
    const floor = storage.firstIndex() - 1;
    assert(applied >= floor, `entries after ${applied} are gone; the log begins at ${floor + 1}`);
    this.#committed = Math.max(committed, applied);
    assert(
      this.#committed <= this.#stable,
      `commit index ${this.#committed} is beyond the last entry ${this.#stable}`,
    );
    this.#applied = applied;
    this.#applying = applied;
    for (let from = this.#committed + 1; from <= this.#stable;) {
      const entries = storage.entries(from, this.#stable + 1, SCAN_BYTES);
      for (const entry of entries) this.#noteConf(entry);
      from += entries.length;
    }
  }

  get committed(): number {
    return this.#committed;
  }
  get applied(): number {
    return this.#applied;
  }
  /** The last index on disk. This member may acknowledge entries up to here. */
  get stable(): number {
    return this.#stable;
  }

  firstIndex(): number {
    return this.#snapshot ? this.#snapshot.meta.index + 1 : this.#storage.firstIndex();
  }

  lastIndex(): number {
    return this.#offset + this.#unstable.length - 1;
  }

  lastTerm(): number {
    return must(this.term(this.lastIndex()), "term of the last entry");
  }

  /** The term of the entry at `index`; undefined outside `firstIndex() - 1 .. lastIndex()`. */
  term(index: number): number | undefined {
    if (index >= this.#offset) return this.#unstable[index - this.#offset]?.term;
    if (this.#snapshot) {
      return index === this.#snapshot.meta.index ? this.#snapshot.meta.term : undefined;
    }
    return this.#storage.term(index);
  }

  append(entry: Entry): void {
    assert(entry.index === this.lastIndex() + 1, `entry ${entry.index} does not follow the last`);
    this.#unstable.push(entry);
    this.#noteConf(entry);
  }

  #noteConf(entry: Entry): void {
    if (entry.type === "conf") this.#confIndexes.push(entry.index);
  }

  /**
   * True if the log has a membership change at an index in the range (`from`, `to`]. `from` must be
   * at least the commit index of the last `Ready`, because changes before that index may no longer
   * be tracked.
   */
  hasConfIn(from: number, to: number): boolean {
    return to > from && this.#confIndexes.some((index) => index > from && index <= to);
  }

  /**
   * Adds the leader's entries. The caller has checked that the logs agree just before them (§5.3).
   * Entries that this log already has are kept. From the first conflict on, the leader's entries
   * replace the rest of this log.
   */
  merge(entries: readonly Entry[]): void {
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!;
      if (this.term(entry.index) === entry.term) continue;
      if (entry.index <= this.lastIndex()) this.#truncate(entry.index);
      for (let j = i; j < entries.length; j++) this.append(entries[j]!);
      return;
    }
  }

  /** Removes the entry at `index` and all later entries. */
  #truncate(index: number): void {
    assert(index > this.#committed, `committed entry ${index} conflicts with the leader's`);
    if (index >= this.#offset) {
      this.#unstable.length = index - this.#offset;
    } else {
      this.#unstable = [];
      this.#offset = index;
    }
    this.#stable = Math.min(this.#stable, index - 1);
    while ((this.#confIndexes.at(-1) ?? 0) >= index) this.#confIndexes.pop();
    if (this.#writing) this.#writing.last = Math.min(this.#writing.last, index - 1);
  }

  /** Replaces the whole log with a leader's snapshot (§7). */
  restore(snapshot: Snapshot): void {
    const { index } = snapshot.meta;
    assert(index > this.#committed, `snapshot ${index} is older than what is committed`);
    this.#snapshot = snapshot;
    this.#unstable = [];
    this.#confIndexes.length = 0;
    this.#offset = index + 1;
    this.#stable = Math.min(this.#stable, this.#committed);
    this.#committed = index;
    if (this.#writing) this.#writing.last = 0;
  }

  /** Raises the commit index, which never falls. Returns whether it changed. */
  commitTo(index: number): boolean {
    if (index <= this.#committed) return false;
    assert(index <= this.lastIndex(), `commit index ${index} is beyond the last entry`);
    this.#committed = index;
    return true;
  }

  /**
   * Returns the entries from `lo` to `hi - 1`, up to a total size of `maxBytes`. The first entry is
   * included even if it exceeds that size. Returns undefined if the entry at `lo` has been
   * compacted.
   */
  slice(lo: number, hi: number, maxBytes: number): readonly Entry[] | undefined {
    if (lo < this.firstIndex()) return undefined;
    if (lo >= hi) return [];
    const offset = this.#offset;
    if (lo >= offset) return limitSize(this.#unstable, lo - offset, hi - offset, maxBytes);
    const stored = this.#storage.entries(lo, Math.min(hi, offset), maxBytes);
    if (hi <= offset || stored.length < offset - lo) return stored;
    let bytes = 0;
    for (const entry of stored) bytes += entryBytes(entry);
    const left = maxBytes - bytes;
    if (left < entryBytes(this.#unstable[0]!)) return stored;
    return stored.concat(limitSize(this.#unstable, 0, hi - offset, left));
  }

  /** The newest snapshot that can be sent to a follower. */
  snapshotToSend(): Snapshot | undefined {
    return this.#snapshot ?? this.#storage.snapshot();
  }

  /**
   * Finds the last index at which this log may match another member's log. `index` and `term`
   * describe one entry of the other log, and the search goes backwards from that index. Terms never
   * decrease within a log, so entries whose term is higher than `term` cannot match (end of §5.3 of
   * the Raft paper).
   */
  findConflictByTerm(index: number, term: number): { index: number; term: number } {
    let at = Math.min(index, this.lastIndex());
    for (; at > 0; at--) {
      const own = this.term(at);
      // Compacted entries are committed, so the logs agree here.
      if (own === undefined) return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: 0, term: 0 };
  }

  hasUnpersisted(): boolean {
    return this.#unstable.length > 0 || this.#snapshot !== undefined;
  }

  /** Whether there are committed entries that `beginApply` has not returned yet. */
  hasUnapplied(): boolean {
    return this.#committed > this.#applying;
  }

  /** Begins a write and returns what must reach the disk. `acceptWritten` ends the write. */
  beginWrite(): { entries: readonly Entry[]; snapshot: Snapshot | undefined } {
    assert(this.#writing === undefined, "the Ready before was not advanced");
    const entries = this.#unstable.slice();
    this.#writing = { last: this.lastIndex(), snapshot: this.#snapshot };
    return { entries, snapshot: this.#snapshot };
  }

  /**
   * Returns the next committed entries, up to `maxBytes` but at least one if there is any. Call
   * `acceptApplied` once they are applied.
   */
  beginApply(maxBytes: number): readonly Entry[] {
    const snapshot = this.#snapshot;
    // A snapshot in the same Ready is applied first, so start with the entry after the snapshot.
    const from = snapshot ? snapshot.meta.index : this.#applying;
    const entries = this.slice(from + 1, this.#committed + 1, maxBytes);
    assert(entries !== undefined, `committed entry ${from + 1} is compacted`);
    this.#applying = from + entries.length;
    return entries;
  }

  /** Ends the write. Call it once everything that `beginWrite` returned is on disk. */
  acceptWritten(): void {
    const writing = must(this.#writing, "write under way");
    this.#writing = undefined;
    if (writing.snapshot !== undefined) {
      if (writing.snapshot === this.#snapshot) {
        this.#snapshot = undefined;
        this.#stable = writing.snapshot.meta.index;
      }
    }
    if (this.#snapshot !== undefined || writing.last < this.#offset) return;
    this.#unstable.splice(0, writing.last - this.#offset + 1);
    this.#offset = writing.last + 1;
    this.#stable = writing.last;
    assert(
      this.#storage.lastIndex() >= this.#stable,
      "the storage lacks entries that were written",
    );
  }

  /**
   * Marks the entries that `beginApply` returned as applied. Call it once the state machine has
   * applied them all.
   */
  acceptApplied(): void {
    this.#applied = this.#applying;
    while ((this.#confIndexes[0] ?? Infinity) <= this.#applied) this.#confIndexes.shift();
  }

  snapshotMeta(): SnapshotMeta | undefined {
    return this.#snapshot?.meta;
  }
}
