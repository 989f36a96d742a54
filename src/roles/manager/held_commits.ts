import type { Clock } from "../../base/clock.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RaftId } from "../../core/raft/types.ts";

/**
 * How long the leader waits before it tells followers of a commit: long enough for a client's next
 * write to arrive. A follower cannot apply the change until then. The wait does not delay reads,
 * because heartbeats also carry the commit index.
 */
const LEAST_MS = 10;
/**
 * The longest time that the leader delays telling followers of a commit. It waits beyond `LEAST_MS`
 * only while another log entry is being prepared, which takes several milliseconds under load.
 */
const MOST_MS = 20;

/**
 * Holds back empty append messages, which only announce a new commit index. The next append carries
 * that index anyway. Under load, empty appends would be half of all messages, and sending them
 * would delay the response to the client.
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
    const wasEmpty = this.#held.size === 0;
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
    if (this.#held.size === 0) return;
    if (wasEmpty) this.#heldSinceMs = this.#clock.monotonic();
    // A running timer is kept, because setting one for every write would be slower.
    this.#cancel ??= this.#clock.after(LEAST_MS, () => this.#flush());
  }

  #flush(): void {
    this.#cancel = undefined;
    if (this.#held.size === 0) return;
    const dueMs = this.#heldSinceMs + (this.#expectsEntry() ? MOST_MS : LEAST_MS);
    const leftMs = dueMs - this.#clock.monotonic();
    if (leftMs >= 1) {
      this.#cancel = this.#clock.after(leftMs, () => this.#flush());
      return;
    }
    const messages = [...this.#held.values()];
    this.#held.clear();
    this.#send(messages);
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    this.#held.clear();
  }
}
