/**
 * A few members connected by an in-memory message queue, for unit tests and scenarios. Nothing
 * happens until a test asks for it.
 */
import { assert, must } from "../../base/assert.ts";
import { SeededRandom } from "../../base/random.ts";
import { bootstrap } from "./conf_change.ts";
import type { RaftConfig } from "./config.ts";
import { MemoryStorage } from "./memory_storage.ts";
import type { Message } from "./message.ts";
import { RaftNode } from "./node.ts";
import type { ReadState, Ready } from "./ready.ts";
import type { ConfState, Entry, RaftId } from "./types.ts";

/**
 * Limit for the rounds of handling Readys and delivering messages. A cluster that is still busy
 * after this many rounds is considered broken.
 */
const MAX_ROUNDS = 10_000;

/** One member with its disk and its state machine, which is the list of applied entries. */
class TestMember {
  storage = new MemoryStorage();
  node!: RaftNode;
  applied: Entry[] = [];
  conf: ConfState = { voters: [], learners: [] };
  readStates: ReadState[] = [];
  down = false;

  constructor(readonly config: RaftConfig, founders: readonly RaftId[]) {
    this.forget(founders);
  }

  /** Does the work of one Ready in the documented order, and returns the Ready. */
  pump(send: (m: Message) => void): Ready {
    const ready = this.node.ready();
    ready.messagesEarly.forEach(send);
    this.persist(ready);
    ready.messages.forEach(send);
    this.apply(ready);
    this.node.advance();
    return ready;
  }

  persist(ready: Ready): void {
    if (ready.snapshot) this.storage.applySnapshot(ready.snapshot);
    this.storage.append(ready.entries);
    if (ready.hardState) this.storage.setHardState(ready.hardState);
  }

  apply(ready: Ready): void {
    if (ready.snapshot) {
      this.applied = decodeApplied(ready.snapshot.data);
      this.conf = ready.snapshot.meta.conf;
    }
    for (const entry of ready.committed) {
      if (entry.type === "conf") this.conf = this.node.applyConfChange(entry);
      this.applied.push(entry);
    }
    this.readStates.push(...ready.readStates);
  }

  /** Restarts the process on the same disk. */
  restart(overrides: Partial<RaftConfig> = {}): void {
    const snapshot = this.storage.snapshot();
    this.applied = snapshot ? decodeApplied(snapshot.data) : [];
    this.conf = snapshot?.meta.conf ?? { voters: [], learners: [] };
    this.storage.setConf(this.conf);
    this.readStates = [];
    this.down = false;
    const applied = snapshot?.meta.index ?? 0;
    this.node = new RaftNode({ ...this.config, ...overrides, applied }, this.storage);
  }

  /**
   * Resets the disk to the bootstrap entries for the initial members `founders`, as if it were
   * restored from an old image. If `founders` is empty, the disk is left empty.
   */
  forget(founders: readonly RaftId[]): void {
    this.storage = new MemoryStorage();
    if (founders.length > 0) {
      const { entries, hardState } = bootstrap(founders);
      this.storage.append(entries);
      this.storage.setHardState(hardState);
    }
    this.restart();
  }

  /**
   * Takes a snapshot of the state machine. Then removes the log entries that the snapshot covers,
   * except the last `keep` of them.
   */
  compact(keep = 0): void {
    const index = must(this.applied.at(-1), "applied entry").index;
    this.storage.createSnapshot(index, this.conf, encodeApplied(this.applied));
    this.storage.compact(index - keep);
  }
}

export class TestCluster {
  readonly members = new Map<RaftId, TestMember>();
  /** Undelivered messages, oldest first. */
  queue: Message[] = [];
  /** Returns true for messages that get lost. */
  drop: (m: Message) => boolean = () => false;
  readonly #options: Partial<RaftConfig>;

  constructor(founders: readonly RaftId[], options: Partial<RaftConfig> = {}) {
    this.#options = options;
    for (const id of founders) this.add(id, founders);
  }

  /**
   * Starts a node. If `founders` (the group's initial members) is empty, the node's log stays empty
   * until a leader adds the node to the group.
   */
  add(id: RaftId, founders: readonly RaftId[] = []): TestMember {
    const random = new SeededRandom(this.members.size + 1);
    const member = new TestMember({ id, random, ...this.#options }, founders);
    this.members.set(id, member);
    while (member.node.hasReady()) this.pump(id);
    return member;
  }

  member(id: RaftId): TestMember {
    return must(this.members.get(id), `member ${id}`);
  }

  node(id: RaftId): RaftNode {
    return this.member(id).node;
  }

  pump(id: RaftId): Ready {
    return this.member(id).pump((m) => void this.queue.push(m));
  }

  /**
   * Handles one Ready of each member and queues its messages. Returns whether any member had a
   * Ready.
   */
  pumpAll(): boolean {
    let any = false;
    for (const [id, member] of this.members) {
      if (member.down || !member.node.hasReady()) continue;
      this.pump(id);
      any = true;
    }
    return any;
  }

  /** Delivers one message, unless `drop` selects it or its sender or receiver is down. */
  deliver(m: Message): void {
    const to = this.members.get(m.to);
    if (to === undefined || to.down || this.member(m.from).down || this.drop(m)) return;
    to.node.step(m);
  }

  /** Handles Readys and delivers messages until every member is idle. */
  settle(): void {
    for (let i = 0; i < MAX_ROUNDS; i++) {
      const pumped = this.pumpAll();
      const queue = this.queue;
      this.queue = [];
      for (const m of queue) this.deliver(m);
      if (!pumped && queue.length === 0) return;
    }
    assert(false, "the cluster does not come to rest");
  }

  /** Advances all members by `n` ticks and delivers all messages after each tick. */
  tick(n = 1): void {
    for (let i = 0; i < n; i++) {
      for (const member of this.members.values()) if (!member.down) member.node.tick();
      this.settle();
    }
  }

  elect(id: RaftId): void {
    this.node(id).campaign();
    this.settle();
    assert(this.node(id).status().role === "leader", `${id} was not elected`);
  }

  /** Proposes `text` as an entry and delivers messages until every member is idle. */
  propose(id: RaftId, text: string): void {
    this.node(id).propose(new TextEncoder().encode(text));
    this.settle();
  }

  /** Cuts `ids` off from the other members. */
  isolate(...ids: RaftId[]): void {
    this.drop = (m) => ids.includes(m.from) !== ids.includes(m.to);
  }

  heal(): void {
    this.drop = () => false;
  }

  /** The normal, non-empty entries that `id` has applied, as text. */
  texts(id: RaftId): string[] {
    return this.member(id).applied
      .filter((entry) => entry.type === "normal" && entry.data.length > 0)
      .map((entry) => new TextDecoder().decode(entry.data));
  }
}

/** Encodes the test's state machine for a snapshot: one line per applied entry. */
function encodeApplied(entries: readonly Entry[]): Uint8Array {
  const lines = entries.map((e) => `${e.index} ${e.term} ${e.type} ${[...e.data].join(",")}`);
  return new TextEncoder().encode(lines.join("\n"));
}

function decodeApplied(data: Uint8Array): Entry[] {
  return new TextDecoder().decode(data).split("\n").filter((line) => line !== "").map((line) => {
    const [index, term, type, bytes] = line.split(" ");
    return {
      index: Number(index),
      term: Number(term),
      type: type === "conf" ? "conf" : "normal",
      data: new Uint8Array(bytes ? bytes.split(",").map(Number) : []),
    };
  });
}
