import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";

/** About 25 days. The runtime fires a longer timer at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;

export const realClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(ms, fn) {
    if (ms > MAX_TIMER_MS) {
      let cancel = realClock.after(MAX_TIMER_MS, () => {
        cancel = realClock.after(ms - MAX_TIMER_MS, fn);
      });
      return () => cancel();
    }
    const timer = setTimeout(fn, ms);
    return () => clearTimeout(timer);
  },
};

/** Use only `bytes`, not `float`, to generate keys. `bytes` returns at most 64 KiB per call. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (n) => crypto.getRandomValues(new Uint8Array(n)),
};
