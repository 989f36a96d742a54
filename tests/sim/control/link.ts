import type { Clock } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Random } from "@/src/base/random.ts";
import type { Peer, RpcStream } from "@/src/model/calls/rpc.ts";

/** Both ends close the connection if a message remains undelivered for this long. */
const SILENCE_MS = 10_000;
/** The longest delay of a message while the machines can reach each other. */
const MAX_DELAY_MS = 20;
const CLOSED = new FleetError("unavailable", "the stream is closed");

/** Whether two machines can reach each other now. */
export type Reachable = () => boolean;

/** One end of a stream: messages from the other end arrive here. */
class End implements RpcStream {
  meta: unknown;
  readonly peer: Peer;
  other: End | undefined;
  /** Sees each message that arrives. */
  onMessage: (message: unknown) => void = () => {};
  readonly #queue: unknown[] = [];
  readonly #abort = new AbortController();
  /** The reader, while it waits for a message. */
  #reader: ((result: IteratorResult<unknown>) => void) | undefined;
  #closed = false;

  constructor(peer: Peer, private readonly carry: (deliver: () => void) => void) {
    this.peer = peer;
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  send(message: unknown): Promise<void> {
    if (this.#closed) return Promise.reject(CLOSED);
    // Copy the message, because the ends of a real connection share no objects.
    const copy = message instanceof Uint8Array
      ? message.slice()
      : JSON.parse(JSON.stringify(message));
    this.carry(() => this.other?.receive(copy));
    return Promise.resolve();
  }

  receive(message: unknown): void {
    if (this.#closed) return;
    this.onMessage(message);
    if (this.#reader) this.#handOver({ done: false, value: message });
    else this.#queue.push(message);
  }

  flush(): boolean {
    return true;
  }

  end(): Promise<void> {
    this.cancel();
    return Promise.resolve();
  }

  cancel(): void {
    if (this.#closed) return;
    this.closeHere();
    this.carry(() => this.other?.closeHere());
  }

  closeHere(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#abort.abort(CLOSED);
    this.#handOver({ done: true, value: undefined });
  }

  #handOver(result: IteratorResult<unknown>): void {
    this.#reader?.(result);
    this.#reader = undefined;
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown> {
    return {
      next: () =>
        new Promise((resolve) => {
          if (this.#queue.length > 0) resolve({ done: false, value: this.#queue.shift() });
          else if (this.#closed) resolve({ done: true, value: undefined });
          else this.#reader = resolve;
        }),
    };
  }
}

/**
 * Creates a stream between an agent and a manager. Messages keep their order. While the machines
 * cannot reach each other, messages wait. If that lasts for {@link SILENCE_MS}, both ends close.
 */
export function link(
  clock: Clock,
  random: Random,
  nodeId: string,
  reachable: Reachable,
): { agent: End; manager: End } {
  let lastAt = 0;
  const underWay: (() => void)[] = [];
  const held: (() => void)[] = [];
  let watching = false;
  const watch = () => {
    if (watching) return;
    watching = true;
    const since = clock.monotonic();
    const look = () => {
      if (reachable()) {
        watching = false;
        for (const deliver of held.splice(0)) carry(deliver);
      } else if (clock.monotonic() - since >= SILENCE_MS) {
        agent.closeHere();
        manager.closeHere();
      } else clock.after(500, look);
    };
    clock.after(500, look);
  };
  // Each timer delivers the oldest message, because late timers of a real clock can swap places.
  const arrive = () => {
    const deliver = underWay.shift()!;
    if (reachable() && held.length === 0) return deliver();
    held.push(deliver);
    watch();
  };
  const carry = (deliver: () => void) => {
    const now = clock.monotonic();
    lastAt = Math.max(lastAt, now + random.float() * MAX_DELAY_MS);
    underWay.push(deliver);
    clock.after(lastAt - now, arrive);
  };
  const clusterId = "cluster";
  const agent: End = new End({ role: "manager", nodeId: "leader", clusterId }, carry);
  const manager: End = new End({ role: "worker", nodeId, clusterId }, carry);
  agent.other = manager;
  manager.other = agent;
  return { agent, manager };
}
