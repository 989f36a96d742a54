/**
 * Saves the log indexes that members have confirmed. After a restart, this manager can then still
 * recognise members with outdated data.
 */
import { untilBeat } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import type { RaftNode } from "../../core/raft/node.ts";
import type { ConfState } from "../../core/raft/types.ts";
import type { MemberMemory } from "./member_memory.ts";
import type { Runtime } from "../runtime.ts";

/** How often this manager saves what raft knows about the other members' logs. */
const MEMORY_PERIOD_MS = 5_000;

export class MemorySaver {
  readonly #memory: MemberMemory;
  readonly #runtime: Pick<Runtime, "clock" | "logger">;
  #cancel: () => void = () => {};

  constructor(memory: MemberMemory, runtime: Pick<Runtime, "clock" | "logger">) {
    this.#memory = memory;
    this.#runtime = runtime;
  }

  /** Regularly saves what raft knows of the other members' logs. */
  start(node: RaftNode, conf: () => ConfState): void {
    const { clock } = this.#runtime;
    this.#cancel = clock.after(untilBeat(clock, MEMORY_PERIOD_MS), () => {
      this.#saveQuietly(() => this.#memory.note(node.remembered(), conf()));
      this.start(node, conf);
    });
  }

  stop(): void {
    this.#cancel();
  }

  saveOwnConfirmed(index: number): void {
    this.#saveQuietly(() => this.#memory.noteOwnConfirmed(index));
  }

  /** Errors such as a full disk are only logged, because the manager can work without the indexes. */
  #saveQuietly(save: () => void): void {
    try {
      save();
    } catch (error) {
      this.#runtime.logger.log("debug", `not kept: ${messageOf(error)}`);
    }
  }
}
