import type { Clock } from "../../base/clock.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RaftId } from "../../core/raft/types.ts";

/**
 * How long the leader may wait before it tells followers of a commit. The wait must be short,
 * because a follower cannot apply a change until it knows that the change is committed. The wait
 * does not delay reads, because heartbeats also carry the commit index.
 */
const LEAST_MS = 2;
/**
 * The longest time that the leader delays telling followers of a commit. It waits beyond `LEAST_MS`
 * only while another log entry is being prepared, which takes several milliseconds under load.
 */
const MOST_MS = 20;

/**
 * Holds back empty append messages, which only announce a new commit index. The next append with
 * entries carries that index anyway. Under load, empty appends would be half of all messages, and
 * sending them would delay the response to the client.
 */
export class HeldCommits {
  readonly #send: (messages: readonly Message[]) => void;
  readonly #clock: Clock;
  readonly #held = new Map<RaftId, Message>();
  readonly #expectsEntry: () => boolean;
  #cancel: (() => void) | undefined;
  #heldSinceMs = 0;

  /** `expectsEntry` returns whether another entry is about to be proposed. */
  constructor(
    clock: Clock,
    send: (messages: readonly Message[]) => void,
    expectsEntry: () => boolean = () => false,
  ) {
    this.#clock = clock;
    this.#send = send;
    this.#expectsEntry = expectsEntry;
  }

  /**
   * Sends `messages`, but holds back appends that have no entries. A held append is dropped if a
   * newer append is sent to the same member.
   */
  send(messages: readonly Message[]): void {
    const now: Message[] = [];
    for (const message of messages) {
      if (message.type === "append") {
        if (message.entries.length === 0) {
          this.#held.set(message.to, message);
          continue;
        }
        this.#held.delete(message.to);
      }
      now.push(message);
    }
    if (now.length > 0) this.#send(now);
    if (this.#held.size === 0 || this.#cancel) return;
    this.#heldSinceMs = this.#clock.monotonic();
    this.#wait();
  }

  #wait(): void {
    this.#cancel = this.#clock.after(LEAST_MS, () => this.#flush());
  }

  #flush(): void {
    const isOver = this.#clock.monotonic() - this.#heldSinceMs >= MOST_MS;
    if (!isOver && this.#held.size > 0 && this.#expectsEntry()) return this.#wait();
    this.#cancel = undefined;
    const messages = [...this.#held.values()];
    this.#held.clear();
    if (messages.length > 0) this.#send(messages);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#held.clear();
  }
}
