import { assert, must } from "@/src/base/assert.ts";
import type { Random } from "@/src/base/random.ts";
import type { Message } from "@/src/core/raft/message.ts";
import {
  BatchEncoder,
  decodeBatch,
  readSnapshotHead,
  snapshotHead,
  snapshotMessage,
} from "@/src/core/raft/message_codec.ts";
import type { RaftId } from "@/src/core/raft/types.ts";
import { between, chance } from "./draw.ts";
import type { Options } from "./options.ts";
import type { VirtualTime } from "./virtual_time.ts";

/**
 * Delay in ms before the network tells a sender what happened to a message. For a snapshot, the
 * sender always learns whether it arrived. For other messages, only some of the losses are
 * reported.
 */
const NOTICE_MS = 50;

/**
 * A member as the network sees it. It receives messages, and is notified about unreachable peers
 * and the delivery status of its snapshots.
 */
export interface Endpoint {
  receive(m: Message): void;
  unreachable(id: RaftId): void;
  snapshotSent(id: RaftId, ok: boolean): void;
}

/**
 * A network that delays, loses, duplicates and reorders messages. Its links can be cut or clogged.
 */
export class SimNetwork {
  readonly #time: VirtualTime;
  readonly #random: Random;
  readonly #options: Options;
  readonly #endpoint: (id: RaftId) => Endpoint | undefined;
  /** For each link, the number of active faults that have cut it. */
  readonly #cut = new Map<string, number>();
  /** Extra delay of each link, in milliseconds. */
  readonly #clogged = new Map<string, number>();
  readonly #lastArrival = new Map<string, number>();
  /** The incarnation of each id: messages to or from an earlier incarnation never arrive. */
  readonly #lives = new Map<RaftId, number>();
  #faulty = true;
  delivered = 0;
  lost = 0;
  /** Called with every message on arrival. */
  onDelivery: (m: Message) => void = () => {};
  /** Called with every message when it is sent. */
  onSend: (m: Message) => void = () => {};

  constructor(
    time: VirtualTime,
    random: Random,
    options: Options,
    endpoint: (id: RaftId) => Endpoint | undefined,
  ) {
    this.#time = time;
    this.#random = random;
    this.#options = options;
    this.#endpoint = endpoint;
  }

  send(m: Message): void {
    this.onSend(m);
    const { loss, duplication } = this.#options;
    if (this.#faulty && chance(this.#random, loss)) return this.#lose(m);
    const copies = this.#faulty && chance(this.#random, duplication) ? 2 : 1;
    for (let i = 0; i < copies; i++) {
      const life = this.#life(m);
      this.#time.after(this.#delay(m), () => {
        if (life === this.#life(m)) this.#arrive(m);
      });
    }
  }

  #life(m: Message): number {
    return (this.#lives.get(m.from) ?? 0) + (this.#lives.get(m.to) ?? 0);
  }

  /**
   * Drops all in-flight messages from or to the removed member `id`, because a new member may reuse
   * the id.
   */
  bury(id: RaftId): void {
    this.#lives.set(id, (this.#lives.get(id) ?? 0) + 1);
  }

  #delay(m: Message): number {
    const { minDelayMs, maxDelayMs, ordered } = this.#options;
    const link = `${m.from}>${m.to}`;
    const max = this.#faulty ? maxDelayMs : Math.min(maxDelayMs, minDelayMs + 10);
    let delay = between(this.#random, minDelayMs, max) + (this.#clogged.get(link) ?? 0);
    if (ordered) {
      const arrival = Math.max(this.#time.now() + delay, this.#lastArrival.get(link) ?? 0);
      this.#lastArrival.set(link, arrival);
      delay = arrival - this.#time.now();
    }
    return delay;
  }

  #arrive(m: Message): void {
    const target = this.#endpoint(m.to);
    if (target === undefined || this.isCut(m.from, m.to)) return this.#lose(m);
    this.delivered++;
    this.onDelivery(m);
    target.receive(this.#options.wire ? throughCodec(m) : m);
    if (m.type === "snapshot") this.#report(m, true);
  }

  isCut(from: RaftId, to: RaftId): boolean {
    return (this.#cut.get(`${from}>${to}`) ?? 0) > 0;
  }

  #lose(m: Message): void {
    this.lost++;
    if (m.type === "snapshot") this.#report(m, false);
    else if (chance(this.#random, 0.3)) {
      this.#time.after(NOTICE_MS, () => this.#endpoint(m.from)?.unreachable(m.to));
    }
  }

  #report(m: Message, ok: boolean): void {
    this.#time.after(NOTICE_MS, () => this.#endpoint(m.from)?.snapshotSent(m.to, ok));
  }

  /**
   * Cuts the links, and returns a function that repairs them. A link stays cut if another fault has
   * also cut it.
   */
  cut(links: readonly (readonly [from: RaftId, to: RaftId])[]): () => void {
    return this.#change(this.#cut, links, 1);
  }

  /**
   * Adds `extraMs` of delay to all messages on the links. Returns a function that removes the
   * delay.
   */
  clog(links: readonly (readonly [from: RaftId, to: RaftId])[], extraMs: number): () => void {
    return this.#change(this.#clogged, links, extraMs);
  }

  #change(
    what: Map<string, number>,
    links: readonly (readonly [RaftId, RaftId])[],
    amount: number,
  ): () => void {
    const add = (sign: number) => {
      for (const [from, to] of links) {
        const key = `${from}>${to}`;
        what.set(key, (what.get(key) ?? 0) + sign * amount);
      }
    };
    add(1);
    // After `heal`, the repair function must do nothing, because the fault is already cleared.
    return () => {
      if (this.#faulty) add(-1);
    };
  }

  /** From now on, no message is lost, duplicated or delayed for long. */
  heal(): void {
    this.#cut.clear();
    this.#clogged.clear();
    this.#faulty = false;
  }
}

/** Encodes and decodes a message, as between real managers. */
function throughCodec(m: Message): Message {
  if (m.type === "snapshot") {
    const head = readSnapshotHead(JSON.parse(JSON.stringify(snapshotHead(m))));
    assert(typeof head !== "string", String(head));
    return snapshotMessage(head, m.snapshot.data);
  }
  const encoder = new BatchEncoder(m.from, m.to);
  encoder.add(m);
  const batch = decodeBatch(encoder.take());
  assert(typeof batch !== "string", String(batch));
  return must(batch.messages[0], "message of a batch");
}
