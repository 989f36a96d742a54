import type { Clock } from "../../base/clock.ts";
import type { Entry } from "../../core/raft/types.ts";
import type { LogState } from "./raft_rows.ts";

/** The longest time for which the stored state row may be behind the stored entries. */
export const BURST_MS = 1_000;

/**
 * Decides which appends leave out the state row. Writing that row takes a third of a small append's
 * time, and in a burst of writes it says little that the entries do not say themselves. So the first
 * append of a burst writes the row, and a timer brings it up to date once a second.
 *
 * After a crash, the next start finds the entries that follow the row ({@link continues}). Only the
 * commit index is older then, and raft learns it again from the other members.
 */
export class Burst {
  readonly #clock: Pick<Clock, "after">;
  readonly #saveState: () => void;
  #cancel: (() => void) | undefined;
  #saved: LogState | undefined;
  #isBehind = false;
  /** Index of the newest change of the membership that the log has held. */
  #lastConf = 0;

  /** `saveState` writes the state row, and must not throw. */
  constructor(clock: Pick<Clock, "after">, saveState: () => void) {
    this.#clock = clock;
    this.#saveState = saveState;
  }

  /** Whether the stored row does not count the newest entries yet. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Call this for every entry that the log holds or is about to store. */
  note({ index, type }: Entry): void {
    if (type === "conf") this.#lastConf = Math.max(this.#lastConf, index);
  }

  /**
   * Whether the state row may be left out when the log's state becomes `next`. Terms and votes must
   * reach the disk at once. So must the commit of a change of the membership, or a restarted member
   * would count the wrong voters.
   */
  allows({ hardState }: LogState): boolean {
    const saved = this.#saved?.hardState;
    return this.#cancel !== undefined && saved?.term === hardState.term &&
      saved.vote === hardState.vote && saved.commit >= this.#lastConf;
  }

  /** Call this after each write of the state row. */
  saved(state: LogState): void {
    this.#saved = state;
    this.#isBehind = false;
  }

  /** Call this after each append of entries. Begins a burst if none is under way. */
  appended({ withState }: { readonly withState: boolean }): void {
    this.#isBehind = !withState;
    this.#cancel ??= this.#clock.after(BURST_MS, () => {
      this.#cancel = undefined;
      if (this.#isBehind) this.#saveState();
    });
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}

/**
 * Whether `entry` may follow the last entry, of term `lastTerm`, without a new state row. Both must
 * come from the current term's leader. An entry that the log once dropped has an older term, so
 * nobody can put it back unnoticed.
 */
export function continues(state: LogState, lastTerm: number | undefined, entry: Entry): boolean {
  return entry.type === "normal" && entry.term === lastTerm && entry.term === state.hardState.term;
}
