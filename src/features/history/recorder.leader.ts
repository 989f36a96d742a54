import { Rest, sleep } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Change } from "@/src/model/view.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { newsInState, newsOf, watchedTables } from "./core/news.ts";
import { record } from "./core/record.ts";
import type { News } from "./model/happening.ts";

/** News wait this long, so that they share one write and delay no deployment. */
const GATHER_MS = 500;
/** A write has at most this many news, and this many changes in each entry of the log. */
const MAX_WAITING = 2_000;
const MAX_CHANGES = 200;

type Options = Pick<Leader, "store" | "clock" | "logger"> & {
  readonly commit: (changes: readonly Change[]) => Promise<unknown>;
};

/** The leader's loop that stores the history. It is the only writer of its table. */
export async function recordHistory(options: Options, signal: AbortSignal): Promise<void> {
  const { store, clock, logger, commit } = options;
  const rest = new Rest();
  let waiting: News[] = [];
  let hasCaughtUp = false;
  const unsubscribe = store.onApply((changes) => {
    const news = newsOf(changes, store, clock.now());
    waiting.push(...news.slice(0, MAX_WAITING - waiting.length));
    if (news.length > 0 || !hasCaughtUp) rest.wake();
  }, watchedTables(store));
  try {
    for (;;) {
      await sleep(clock, GATHER_MS, signal);
      const fresh = waiting;
      waiting = [];
      try {
        const changes = record(store, { fresh, doubtful: hasCaughtUp ? [] : newsInState(store) });
        for (let at = 0; at < changes.length; at += MAX_CHANGES) {
          await commit(changes.slice(at, at + MAX_CHANGES));
        }
        hasCaughtUp = true;
      } catch (error) {
        signal.throwIfAborted();
        // The history must not end the leader's other loops.
        hasCaughtUp = false;
        logger.log("warn", "the history was not stored", { error: messageOf(error) });
      }
      if (waiting.length === 0) await rest.take(clock, Infinity, signal);
    }
  } finally {
    unsubscribe();
  }
}
