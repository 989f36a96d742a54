import { type Random, randomInt } from "@/src/base/random.ts";
import { MemoryStorage } from "@/src/core/raft/memory_storage.ts";
import type { ConfState, Entry, HardState, Snapshot } from "@/src/core/raft/types.ts";
import { chance } from "./draw.ts";
import type { VirtualTime } from "./virtual_time.ts";

/** One write to the log. A power loss keeps either the whole write or nothing of it. */
export interface WriteRecord {
  /** A snapshot from the leader, which replaces the log. */
  readonly snapshot?: Snapshot;
  readonly entries?: readonly Entry[];
  readonly hardState?: HardState;
  /**
   * A snapshot that this member took itself. Once the snapshot is stored, the log entries up to
   * `compactTo` can be removed.
   */
  readonly made?: { readonly index: number; readonly conf: ConfState; readonly data: Uint8Array };
  readonly compactTo?: number;
}

/**
 * A disk with a write-ahead log: transactions become durable in order. After a power loss, all
 * synced transactions remain, and possibly a prefix of the unsynced ones. A torn write and all
 * later writes are dropped, as they would be on a real disk when a checksum fails. A mere process
 * crash loses nothing that was written.
 */
export class SimDisk {
  readonly #time: VirtualTime;
  readonly #random: Random;
  #platter = new MemoryStorage();
  #cached: WriteRecord[] = [];
  #syncMs: number;
  /** Incremented on each crash, so that callbacks from before the crash can be ignored. */
  #epoch = 0;
  failNextSync = false;
  full = false;
  tornWrites = 0;

  constructor(time: VirtualTime, random: Random, syncMs: number) {
    this.#time = time;
    this.#random = random;
    this.#syncMs = syncMs;
  }

  set syncMs(ms: number) {
    this.#syncMs = ms;
  }

  /**
   * Writes one transaction; `done` is called with the result. Without `sync`, the data is only in
   * the cache, and `done` is called at once.
   */
  write(record: WriteRecord, sync: boolean, done: (ok: boolean) => void): void {
    if (this.full) {
      done(false);
      return;
    }
    this.#cached.push(record);
    if (!sync) {
      done(true);
      return;
    }
    const count = this.#cached.length;
    const epoch = this.#epoch;
    const ms = 0.2 + this.#random.float() * this.#syncMs;
    this.#time.after(ms, () => {
      if (epoch !== this.#epoch) return;
      if (this.failNextSync) {
        this.failNextSync = false;
        done(false);
        return;
      }
      for (const each of this.#cached.splice(0, count)) apply(this.#platter, each);
      done(true);
    });
  }

  /**
   * Simulates a process crash. With `powerLoss`, only a random prefix of the cached writes
   * survives.
   */
  crash(powerLoss: boolean): void {
    this.#epoch++;
    let keep = this.#cached.length;
    if (powerLoss && keep > 0) {
      keep = randomInt(this.#random, keep + 1);
      // Sometimes count the first lost write as torn: the power failed in the middle of it.
      if (keep < this.#cached.length && chance(this.#random, 0.5)) this.tornWrites++;
    }
    for (const each of this.#cached.slice(0, keep)) apply(this.#platter, each);
    this.#cached = [];
  }

  /** Returns the data that a process reads from the disk at startup. */
  load(): MemoryStorage {
    return copy(this.#platter);
  }

  /** Resets the disk to `image`, an earlier result of {@link load}. */
  restore(image: MemoryStorage): void {
    this.#epoch++;
    this.#cached = [];
    this.#platter = copy(image);
  }
}

function copy(from: MemoryStorage): MemoryStorage {
  const storage = new MemoryStorage();
  const snapshot = from.snapshot();
  // Copy only the entries after the snapshot. The log may also hold older entries, but a starting
  // process does not need them.
  const first = snapshot ? snapshot.meta.index + 1 : from.firstIndex();
  if (snapshot) storage.applySnapshot(snapshot);
  storage.append(entriesFrom(from, first));
  storage.setHardState(from.initialState().hardState);
  return storage;
}

function entriesFrom(storage: MemoryStorage, from: number): readonly Entry[] {
  return from > storage.lastIndex() ? [] : storage.entries(from, storage.lastIndex() + 1, Infinity);
}

/** Applies a transaction to a log in memory. */
export function apply(storage: MemoryStorage, record: WriteRecord): void {
  if (record.snapshot) storage.applySnapshot(record.snapshot);
  if (record.entries) storage.append(record.entries);
  if (record.hardState) storage.setHardState(record.hardState);
  if (record.made) storage.createSnapshot(record.made.index, record.made.conf, record.made.data);
  if (record.compactTo !== undefined) storage.compact(record.compactTo);
}
