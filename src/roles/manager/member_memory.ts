import { FleetError } from "../../base/errors.ts";
import type { ConfState, RaftId } from "../../core/raft/types.ts";
import type { Run } from "../../model/cluster/raft_link.ts";

/** The data that a member saves about the other members, in addition to raft's own state. */
export interface MemoryRecord {
  /** How many times a manager process has been started with this member's raft log. */
  readonly starts: number;
  /**
   * A log index that this member is known to have acknowledged in the past. If the log now ends
   * before this index, the member's data is an outdated copy.
   */
  readonly confirmed: number;
  readonly peers: readonly {
    readonly id: RaftId;
    /** The highest committed index that this peer is known to have on its disk. */
    readonly confirmed: number;
    /** The latest incarnation of the peer that has been seen. */
    readonly run?: Run;
  }[];
}

const EMPTY_MEMORY: MemoryRecord = { starts: 0, confirmed: 0, peers: [] };

/**
 * Stores the record in the same file as the log. An outdated copy of that file therefore contains
 * an equally outdated record, by which other members can detect the copy.
 */
export interface MemoryRecordStorage {
  memory(): MemoryRecord | undefined;
  /** Saves `record` with the next write of the log, or at once if `now` is set. */
  keepMemory(record: MemoryRecord, now: boolean): void;
}

const OLD_COPY =
  "this node's data directory is a copy that was left behind; run fleet leave --force here, remove the node on another manager, and join again";

/**
 * Recognises members that run on an outdated copy of their data, such as a restored disk image or a
 * cloned machine. Also saves what raft knows of the other members' logs, so that this knowledge
 * survives restarts.
 */
export class MemberMemory {
  readonly own: Run;
  readonly #storage: MemoryRecordStorage;
  readonly #runs = new Map<RaftId, Run>();
  #confirmed: ReadonlyMap<RaftId, number>;
  #ownConfirmed: number;
  /** Whether saving the record was deferred to the log's next write, so it may not be on disk. */
  #waiting = false;

  /**
   * Increments the start count and saves it at once, so that it is on disk before any other member
   * learns of this start.
   */
  constructor(storage: MemoryRecordStorage, options: { joinedIndex: number; name: string }) {
    this.#storage = storage;
    const record = storage.memory() ?? EMPTY_MEMORY;
    this.own = { ...options, starts: record.starts + 1 };
    this.#ownConfirmed = record.confirmed;
    this.#confirmed = new Map(record.peers.map(({ id, confirmed }) => [id, confirmed]));
    for (const { id, run } of record.peers) if (run) this.#runs.set(id, run);
    this.#keep(true);
  }

  /**
   * Returns the log index that each other member has confirmed, as saved before this process
   * started. Raft is initialised with these indexes (`RaftConfig.remembered`).
   */
  remembered(): [RaftId, number][] {
    return [...this.#confirmed];
  }

  /**
   * The highest log index that this member is known to have acknowledged. The index can be beyond
   * the end of the log, if the log is an outdated copy.
   */
  get confirmed(): number {
    return this.#ownConfirmed;
  }

  /**
   * Immediately records that this member once confirmed `index`, which is beyond the end of its
   * log. On its next start, the manager then refuses to use this log.
   */
  noteOwnConfirmed(index: number): void {
    if (index <= this.#ownConfirmed) return;
    this.#ownConfirmed = index;
    this.#keep(true);
  }

  /**
   * Validates and records the incarnation (process start) that a connected member reports.
   * @throws FleetError corrupt if the member runs on a copy of its data. That is the case if a
   * newer incarnation has already been seen, or if a different process has reported the same start
   * count.
   */
  admit(id: RaftId, run: Run): void {
    const known = this.#runs.get(id);
    const order = known ? compareRuns(run, known) : 1;
    if (order < 0) {
      throw new FleetError(
        "corrupt",
        `a newer start of node ${id} was seen than this one (start ${run.starts} of its data, ${
          known!.starts
        } was seen): ${OLD_COPY}`,
      );
    }
    if (order === 0 && run.name !== known!.name) {
      throw new FleetError(
        "corrupt",
        `two nodes have the id ${id} and both are at start ${run.starts} of the same data: ${OLD_COPY}`,
      );
    }
    if (order === 0) return;
    this.#runs.set(id, run);
    this.#keep(true);
  }

  /**
   * Records the log index that each other member has confirmed, according to raft. Also forgets the
   * incarnations of removed members. A change is normally saved with the next log write. In an idle
   * cluster, that write may never come. So if a later call finds nothing new, it saves the pending
   * change at once.
   */
  note(remembered: readonly (readonly [RaftId, number])[], conf: ConfState): void {
    let changed = remembered.length !== this.#confirmed.size;
    for (const [id, index] of remembered) {
      if (this.#confirmed.get(id) !== index) changed = true;
    }
    const members = new Set([...conf.voters, ...conf.learners]);
    for (const id of [...this.#runs.keys()]) {
      // An empty member list only means that the membership is not known here yet, so keep all
      // recorded incarnations.
      if (members.size > 0 && !members.has(id)) changed = this.#runs.delete(id);
    }
    if (changed) {
      this.#confirmed = new Map(remembered);
      this.#keep(false);
    } else if (this.#waiting) this.#keep(true);
  }

  #keep(now: boolean): void {
    const ids = [...new Set([...this.#confirmed.keys(), ...this.#runs.keys()])].sort();
    this.#waiting = !now;
    this.#storage.keepMemory({
      starts: this.own.starts,
      confirmed: this.#ownConfirmed,
      peers: ids.map((id) => {
        const run = this.#runs.get(id);
        return { id, confirmed: this.#confirmed.get(id) ?? 0, ...(run ? { run } : {}) };
      }),
    }, now);
  }
}

function compareRuns(a: Run, b: Run): number {
  return a.joinedIndex - b.joinedIndex || a.starts - b.starts;
}

/** The error for a member whose log ends before an entry that it once confirmed. */
export function lostAcknowledgedEntries(expected: number, lastIndex: number): FleetError {
  return new FleetError(
    "corrupt",
    `this manager's data is older than what it once confirmed (its log ends at entry ${lastIndex}, entry ${expected} was confirmed): ` +
      "it was restored from an old copy; run fleet leave --force here, remove the node on another manager, and join again",
  );
}
