import type { MemoryStorage } from "@/src/core/raft/memory_storage.ts";
import type { Message } from "@/src/core/raft/message.ts";
import { RaftNode } from "@/src/core/raft/node.ts";
import { PAPER_RULES, type Rules } from "@/src/core/raft/rules.ts";
import type { HardState } from "@/src/core/raft/types.ts";

/** A deliberate bug, in the core's rules or in the code around the core. */
export interface Mutation {
  readonly rules?: Rules;
  /** A subclass that replaces the core. */
  readonly core?: typeof RaftNode;
  /** Sends messages without waiting for the disk sync. */
  readonly sendBeforeSync?: boolean;
  /** Treats data as durable when it is only in the page cache. */
  readonly neverSync?: boolean;
  /** Confirms a write to the client as soon as the leader has appended it. */
  readonly acknowledgeEarly?: boolean;
  /** Changes the hard state before it is stored. */
  readonly hardState?: (hardState: HardState | undefined) => HardState | undefined;
  /** Changes the data that a process loads at startup. */
  readonly onLoad?: (storage: MemoryStorage) => void;
}

export const CORRECT: Mutation = {};

const rules = (change: Partial<Rules>): Mutation => ({ rules: { ...PAPER_RULES, ...change } });

class IgnoresPauses extends RaftNode {
  override step(m: Message): void {
    if (m.type !== "heartbeat") return super.step(m);
    const { pause: _, ...plain } = m;
    super.step(plain);
  }
}

class PausesForEver extends RaftNode {
  #isPaused = false;

  override step(m: Message): void {
    this.#isPaused = m.type === "heartbeat" && m.pause === true;
    super.step(m);
  }

  override tick(): void {
    if (!this.#isPaused) super.tick();
  }
}

/** Deliberate bugs. The simulation must detect each of them. */
export const MUTATIONS: Readonly<Record<string, Mutation>> = {
  "commits entries of earlier terms by counting": rules({ mayCommit: () => true }),
  "votes more than once in a term": rules({ mayVote: () => true }),
  "votes for candidates with older logs": rules({ logUpToDate: () => true }),
  "accepts entries without checking the entry before them": rules({ logMatches: () => true }),
  "takes half of the members for a majority": rules({ quorum: (n) => Math.max(1, n >> 1) }),
  "answers reads without asking a majority": rules({ readConfirmed: () => true }),
  "changes the membership before the last change is committed": rules({
    mayChangeConf: () => true,
  }),
  "acknowledges and votes before it has written to its disk": { sendBeforeSync: true },
  "never syncs": { neverSync: true },
  "forgets its vote in a restart": {
    onLoad: (storage) => storage.setHardState({ ...storage.initialState().hardState, vote: "" }),
  },
  "acknowledges to the client before the commit": { acknowledgeEarly: true },
  "counts its ticks during its leader's pause": { core: IgnoresPauses },
  "stays in a pause until the next message": { core: PausesForEver },
};
