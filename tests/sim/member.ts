import { FleetError } from "@/src/base/errors.ts";
import type { Random } from "@/src/base/random.ts";
import { bootstrap, EMPTY_CONF } from "@/src/core/raft/conf_change.ts";
import type { RaftConfig } from "@/src/core/raft/config.ts";
import type { MemoryStorage } from "@/src/core/raft/memory_storage.ts";
import type { Message } from "@/src/core/raft/message.ts";
import { RaftNode } from "@/src/core/raft/node.ts";
import type { Ready } from "@/src/core/raft/ready.ts";
import type { ConfChange, ConfState, Entry, RaftId } from "@/src/core/raft/types.ts";
import { apply, SimDisk } from "./disk.ts";
import { encodeCommand, Machine, type Operation, type Output } from "./machine.ts";
import type { Mutation } from "./mutations.ts";
import type { Endpoint, SimNetwork } from "./network.ts";
import type { Observer } from "./observer.ts";
import { type Options, TICK_MS } from "./options.ts";
import { SimTicker } from "./ticker.ts";
import type { VirtualTime } from "./virtual_time.ts";

/**
 * The outcome of a proposal or read. `failed` guarantees that the operation never took effect and
 * never will.
 */
export type Outcome =
  | { readonly kind: "ok"; readonly output: Output }
  | { readonly kind: "failed" }
  | { readonly kind: "unknown" };

interface Waiter {
  readonly term: number;
  readonly done: (outcome: Outcome) => void;
}

/** Maximum number of messages queued while the process is paused. Further messages are dropped. */
const MAX_INBOX = 1_000;
/** Virtual milliseconds from a start or a closed connection to the exchange of hellos. */
const CONNECT_MS = 50;

export interface Surroundings {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly options: Options;
  readonly network: SimNetwork;
  readonly observer: Observer;
  readonly mutation: Mutation;
  readonly members: ReadonlyMap<RaftId, SimMember>;
  /** Called when the disk has failed. The process must then exit. */
  onDiskFailure(id: RaftId): void;
}

/**
 * A simulated process and its disk, on virtual time. The process drives the Raft core as the
 * manager role does.
 */
export class SimMember implements Endpoint {
  readonly id: RaftId;
  readonly disk: SimDisk;
  /** The length of a tick on this machine's clock, in virtual milliseconds. */
  readonly tickMs: number;
  /** For each peer, the latest hello that this process has got. */
  readonly #hellos = new Map<RaftId, object>();
  /** For each peer, the virtual time at which this process last read a message from it. */
  readonly heardAt = new Map<RaftId, number>();
  /** The virtual time at which the process last started or continued after a hang. */
  awakeSince = 0;
  readonly #world: Surroundings;
  /** A new object for each process. Both fields are only set in runs with heartbeat pauses. */
  #hello: object | undefined;
  #ticker: SimTicker | undefined;
  #node: RaftNode | undefined;
  #storage: MemoryStorage | undefined;
  #machine = new Machine();
  #conf: ConfState = EMPTY_CONF;
  #applied = 0;
  #snapshotIndex = 0;
  /**
   * Incremented on each start and crash, so that callbacks from an earlier process can be ignored.
   */
  #epoch = 0;
  #writing = false;
  #pumping = false;
  #pausedUntil = 0;
  #inbox: Message[] = [];
  readonly #proposals = new Map<number, Waiter>();
  readonly #reads = new Map<string, { key: string; done: (outcome: Outcome) => void }>();
  #readable: { context: string; index: number }[] = [];

  /** The index of the entry that added this member; 0 for a founding member. */
  readonly joinedIndex: number;

  constructor(
    id: RaftId,
    founders: readonly RaftId[],
    world: Surroundings,
    joinedIndex = 0,
  ) {
    this.id = id;
    this.joinedIndex = joinedIndex;
    this.#world = world;
    const { time, random, options } = world;
    this.disk = new SimDisk(time, random, options.syncMs);
    this.tickMs = TICK_MS * (1 + (random.float() * 2 - 1) * options.tickSkew);
    if (founders.length > 0) {
      const { entries, hardState } = bootstrap(founders);
      this.disk.write({ entries, hardState }, false, () => {});
      this.disk.crash(false);
    }
  }

  get node(): RaftNode | undefined {
    return this.#node;
  }
  get storage(): MemoryStorage | undefined {
    return this.#storage;
  }
  get machine(): Machine {
    return this.#machine;
  }
  get applied(): number {
    return this.#applied;
  }
  get conf(): ConfState {
    return this.#conf;
  }

  /** Starts the process from the data on its disk. */
  start(): void {
    // A fault may have planned this start before the member was retired.
    if (this.#node || this.#world.members.get(this.id) !== this) return;
    const { time, random, options, mutation, members } = this.#world;
    this.#epoch++;
    const storage = this.disk.load();
    const snapshot = storage.snapshot();
    this.#machine = Machine.decode(snapshot?.data ?? new Uint8Array());
    this.#conf = snapshot?.meta.conf ?? EMPTY_CONF;
    this.#applied = snapshot?.meta.index ?? 0;
    this.#snapshotIndex = this.#applied;
    storage.setConf(this.#conf);
    mutation.onLoad?.(storage);
    const config: RaftConfig = {
      id: this.id,
      random,
      applied: this.#applied,
      joinedIndex: this.joinedIndex,
      electionTicks: options.electionTicks,
      heartbeatTicks: options.heartbeatTicks,
      ...(options.heartbeatPauses === "off" && { idleHeartbeats: Infinity }),
      maxInflightMessages: options.maxInflightMessages,
      maxMessageBytes: options.maxMessageBytes,
      maxUncommittedBytes: options.maxUncommittedBytes,
      maxCommittedBytes: options.maxCommittedBytes,
      ...(mutation.rules ? { rules: mutation.rules } : {}),
    };
    this.#storage = storage;
    this.#node = new (mutation.core ?? RaftNode)(config, storage);
    this.awakeSince = time.now();
    if (options.heartbeatPauses === "off") {
      this.#scheduleTick(this.#epoch, random.float() * this.tickMs);
    } else {
      this.#hello = {};
      this.#ticker = new SimTicker(time, this.#node, this, () => this.#pump());
      for (const id of members.keys()) if (id !== this.id) this.#connectSoon(id);
    }
    this.#pump();
  }

  /** Exchanges hellos with `id`. If that fails, the hello comes with the next message. */
  #connectSoon(id: RaftId): void {
    const { time, network, members } = this.#world;
    time.after(CONNECT_MS, () => {
      const peer = members.get(id);
      if (!this.responsive || !peer?.responsive) return;
      if (network.isCut(this.id, id) || network.isCut(id, this.id)) return;
      for (const [a, b] of [[this, peer], [peer, this]] as const) {
        a.#hellos.delete(b.id);
        a.#maybeAdmit(b.id);
        a.#pump();
      }
    });
  }

  /** Passes the hello of the process of `id` to the core, unless the core already has it. */
  #maybeAdmit(id: RaftId): void {
    const peer = this.#world.members.get(id);
    const hello = peer && peer.#hello;
    if (!hello || this.#hellos.get(id) === hello) return;
    this.#hellos.set(id, hello);
    this.#input()?.reportConnected();
  }

  /** Returns the core, ready for an input: it has got the ticks that are due. */
  #input(): RaftNode | undefined {
    this.#ticker?.catchUp();
    return this.#node;
  }

  #step(m: Message): void {
    if (this.#hello) {
      this.#maybeAdmit(m.from);
      this.heardAt.set(m.from, this.#world.time.now());
    }
    this.#input()?.step(m);
  }

  /** Simulates a crash of the process or, with `powerLoss`, of the whole machine. */
  crash(powerLoss: boolean): void {
    this.disk.crash(powerLoss);
    if (!this.#node) return;
    this.#node = undefined;
    this.#storage = undefined;
    this.#ticker?.stop();
    this.#ticker = undefined;
    this.#hello = undefined;
    this.#hellos.clear();
    this.heardAt.clear();
    this.#epoch++;
    this.#writing = false;
    this.#pausedUntil = 0;
    this.#inbox = [];
    for (const { done } of this.#proposals.values()) done({ kind: "unknown" });
    this.#proposals.clear();
    for (const { done } of this.#reads.values()) done({ kind: "unknown" });
    this.#reads.clear();
    this.#readable = [];
  }

  /** Stops the process (SIGSTOP) for `ms`. */
  pause(ms: number): void {
    const { time } = this.#world;
    this.#pausedUntil = time.now() + ms;
    const epoch = this.#epoch;
    time.after(ms, () => {
      if (epoch === this.#epoch && time.now() >= this.#pausedUntil) this.resume();
    });
  }

  resume(): void {
    this.#pausedUntil = 0;
    this.awakeSince = this.#world.time.now();
    this.#ticker?.resume();
    const inbox = this.#inbox;
    this.#inbox = [];
    for (const m of inbox) this.#step(m);
    this.#pump();
  }

  #paused(): boolean {
    return this.#pausedUntil > this.#world.time.now();
  }

  #scheduleTick(epoch: number, ms: number): void {
    this.#world.time.after(ms, () => {
      if (epoch !== this.#epoch) return;
      if (!this.#paused()) {
        this.#node?.tick();
        this.#pump();
      }
      this.#scheduleTick(epoch, this.tickMs);
    });
  }

  receive(m: Message): void {
    if (!this.#node) return;
    if (this.#paused()) {
      if (this.#inbox.length < MAX_INBOX) this.#inbox.push(m);
      return;
    }
    this.#step(m);
    this.#pump();
  }

  unreachable(id: RaftId): void {
    this.#input()?.reportUnreachable(id);
    this.#ticker?.plan();
  }

  snapshotSent(id: RaftId, ok: boolean): void {
    this.#node?.reportSnapshot(id, ok);
  }

  connectionClosed(id: RaftId): void {
    if (this.#paused()) return;
    this.#input()?.leaderLost(id);
    if (this.#hello) this.#connectSoon(id);
    this.#pump();
  }

  transfer(to: RaftId): void {
    this.#try(() => this.#node?.transferLeadership(to));
  }

  /**
   * Proposes a change of the membership. Returns the index of its entry if the core accepted it.
   */
  proposeConfChange(change: ConfChange): number | undefined {
    let index: number | undefined;
    this.#try(() => void (index = this.#node?.proposeConfChange(change).index));
    return index;
  }

  /**
   * Runs `action` on the core. Returns false if the process is down or paused, or if the core
   * refuses the action.
   */
  #try(action: () => void): boolean {
    if (!this.#node || this.#paused()) return false;
    this.#ticker?.catchUp();
    try {
      action();
    } catch (error) {
      if (error instanceof FleetError) return false;
      throw error;
    }
    this.#pump();
    return true;
  }

  /** Whether the process runs and is not paused. */
  get responsive(): boolean {
    return this.#node !== undefined && !this.#paused();
  }

  propose(id: number, op: Operation, done: (outcome: Outcome) => void): void {
    let where: { index: number; term: number } | undefined;
    const ok = this.#try(() => {
      where = this.#node!.propose(encodeCommand(id, op));
      this.#world.observer.proposed(id, where);
      // This proposal overwrites an earlier one at the same index. The outcome of the earlier
      // proposal is unknown, because another member may still commit its entry.
      this.#proposals.get(where.index)?.done({ kind: "unknown" });
      this.#proposals.set(where.index, { term: where.term, done });
      if (this.#world.mutation.acknowledgeEarly) done({ kind: "ok", output: true });
    });
    if (!ok) done({ kind: "failed" });
  }

  read(context: string, key: string, done: (outcome: Outcome) => void): void {
    const ok = this.#try(() => {
      this.#node!.readIndex(context);
      this.#reads.set(context, { key, done });
    });
    if (!ok) done({ kind: "failed" });
  }

  /**
   * Processes the core's `Ready` batches until none is left or a disk write has to complete first.
   */
  #pump(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    try {
      while (this.#node?.hasReady() && !this.#writing) this.#work(this.#node.ready());
    } finally {
      this.#pumping = false;
    }
    this.#ticker?.plan();
  }

  #work(ready: Ready): void {
    const { network, mutation, observer } = this.#world;
    observer.role(this);
    for (const m of ready.messagesEarly) network.send(m);
    if (mutation.sendBeforeSync) { for (const m of ready.messages) network.send(m); }
    const { snapshot, entries } = ready;
    const hardState = mutation.hardState ? mutation.hardState(ready.hardState) : ready.hardState;
    if (!snapshot && !hardState && entries.length === 0) return this.#finish(ready);
    const record = {
      ...(snapshot ? { snapshot } : {}),
      ...(entries.length > 0 ? { entries } : {}),
      ...(hardState ? { hardState } : {}),
    };
    this.#writing = true;
    const epoch = this.#epoch;
    this.disk.write(record, ready.mustSync && !mutation.neverSync, (ok) => {
      if (epoch !== this.#epoch) return;
      this.#writing = false;
      if (!ok) {
        this.#world.onDiskFailure(this.id);
        return;
      }
      apply(this.#storage!, record);
      observer.persisted(this, entries);
      this.#finish(ready);
      this.#pump();
    });
  }

  #finish(ready: Ready): void {
    const { network, mutation, observer } = this.#world;
    if (!mutation.sendBeforeSync) { for (const m of ready.messages) network.send(m); }
    if (ready.snapshot) this.#install(ready.snapshot.data, ready.snapshot.meta);
    for (const entry of ready.committed) this.#apply(entry);
    this.#readable.push(...ready.readStates);
    this.#serveReads();
    this.#node!.advance();
    observer.role(this);
    this.#maybeSnapshot();
  }

  #install(data: Uint8Array, meta: { index: number; conf: ConfState }): void {
    this.#machine = Machine.decode(data);
    this.#conf = meta.conf;
    this.#applied = meta.index;
    this.#snapshotIndex = meta.index;
    this.#world.observer.snapshot(this, meta.index, data);
    for (const [index, { done }] of this.#proposals) {
      if (index > meta.index) continue;
      // A snapshot does not reveal which entry was committed at this index, so the proposal's
      // outcome is unknown.
      done({ kind: "unknown" });
      this.#proposals.delete(index);
    }
  }

  #apply(entry: Entry): void {
    this.#world.observer.applied(this, entry);
    let output: Output = true;
    if (entry.type === "conf") this.#conf = this.#node!.applyConfChange(entry);
    else if (entry.data.length > 0) output = this.#machine.apply(entry.data);
    this.#applied = entry.index;
    const waiter = this.#proposals.get(entry.index);
    if (!waiter) return;
    this.#proposals.delete(entry.index);
    waiter.done(waiter.term === entry.term ? { kind: "ok", output } : { kind: "failed" });
  }

  #serveReads(): void {
    if (this.#readable.length === 0) return;
    const later = [];
    for (const read of this.#readable) {
      if (read.index > this.#applied) {
        later.push(read);
        continue;
      }
      const waiter = this.#reads.get(read.context);
      this.#reads.delete(read.context);
      waiter?.done({ kind: "ok", output: this.#machine.read(waiter.key) });
    }
    this.#readable = later;
  }

  /**
   * Takes a snapshot and compacts the log after every `snapshotEvery` applied entries, as the
   * manager role does.
   */
  #maybeSnapshot(): void {
    const { options, observer } = this.#world;
    if (this.#applied - this.#snapshotIndex < options.snapshotEvery) return;
    const data = this.#machine.encode();
    const made = { index: this.#applied, conf: this.#conf, data };
    const record = { made, compactTo: Math.max(0, this.#applied - options.keepEntries) };
    let ok = true;
    this.disk.write(record, false, (written) => void (ok = written));
    // If the disk is full, skip the compaction. The next write reports the error.
    if (!ok) return;
    this.#snapshotIndex = this.#applied;
    apply(this.#storage!, record);
    observer.snapshot(this, made.index, data);
  }
}
