import type { Cause } from "../channel.model.ts";
import { type Described, type Findings, isCrash } from "./causes.ts";

/** A cause is reported once it is this old, so a single restart of a task or agent is no news. */
const HOLD_MS = 30_000;
/** A cause is over after this time without a sighting. */
const QUIET_MS = 30_000;
/** A task in a crash loop looks healthy between its crashes. */
const CRASH_QUIET_MS = 300_000;

export interface Judgement {
  readonly lasting: readonly Described[];
  isOver(cause: Cause): boolean;
}

/** When this leader has seen each cause. A cause is forgotten when it is over. */
export class Sightings {
  readonly #seen = new Map<string, { cause: Cause; firstMs: number; lastMs: number }>();

  /** `open` are the causes that an earlier leader has reported. Times are monotonic. */
  constructor(open: readonly Cause[], nowMs: number) {
    for (const cause of open) this.#seen.set(cause.Key, { cause, firstMs: nowMs, lastMs: nowMs });
  }

  judge({ causes, mayLast }: Findings, nowMs: number): Judgement {
    const seen = this.#seen;
    for (const cause of causes) {
      seen.set(cause.Key, { cause, firstMs: seen.get(cause.Key)?.firstMs ?? nowMs, lastMs: nowMs });
    }
    for (const [key, one] of seen) {
      const quietMs = isCrash(one.cause) ? CRASH_QUIET_MS : QUIET_MS;
      if (mayLast(one.cause)) one.lastMs = nowMs;
      else if (nowMs - one.lastMs >= quietMs) seen.delete(key);
    }
    return {
      lasting: causes.filter(({ Key }) => nowMs - seen.get(Key)!.firstMs >= HOLD_MS),
      isOver: ({ Key }) => !seen.has(Key),
    };
  }
}
