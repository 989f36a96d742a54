/** Takes a snapshot after every `snapshotInterval` entries, without blocking the raft loop. */
import { must } from "../../base/assert.ts";
import { messageOf } from "../../base/errors.ts";
import type { RaftRunnerOptions } from "./raft_ports.ts";

type Options = Pick<
  RaftRunnerOptions,
  "log" | "machine" | "node" | "logger" | "snapshotInterval" | "entriesForSlowFollowers"
>;

export class RaftSnapshots {
  readonly #options: Options;
  #appliedSinceSnapshot = 0;
  #snapshotting = false;
  #stopped = false;

  constructor(options: Options) {
    this.#options = options;
  }

  countEntry(): void {
    this.#appliedSinceSnapshot++;
  }

  /** A snapshot that is still being encoded is not stored. */
  stop(): void {
    this.#stopped = true;
  }

  /** @param applied the index of the last applied entry */
  maybeTake(applied: number): void {
    if (this.#snapshotting || this.#appliedSinceSnapshot < this.#options.snapshotInterval()) return;
    this.#snapshotting = true;
    this.#appliedSinceSnapshot = 0;
    const { log, machine, node, logger } = this.#options;
    const { conf } = node.status();
    const term = must(log.term(applied), `term of entry ${applied}`);
    machine.snapshot().then(async ({ index, data }) => {
      if (this.#stopped || index < (log.snapshot()?.meta.index ?? 0)) return;
      const keepFrom = Math.max(index - this.#options.entriesForSlowFollowers(), log.firstIndex());
      await log.saveSnapshot({ meta: { index, term, conf }, data }, keepFrom);
      logger.faults?.end("snapshot-failed");
      logger.log("debug", "snapshot written", { index, bytes: data.length });
    }).catch((error: unknown) => {
      logger.faults?.note("snapshot-failed", error);
      logger.log("warn", "snapshot failed; the log grows until the next one", {
        error: messageOf(error),
      });
    }).finally(() => {
      this.#snapshotting = false;
    });
  }
}
