import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";

export const realClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(ms, fn) {
    const timer = setTimeout(fn, ms);
    return () => clearTimeout(timer);
  },
};

/** Use only `bytes`, not `float`, to generate keys. `bytes` returns at most 64 KiB per call. */
export const realRandom: Random = {
  float: () => Math.random(),
  bytes: (n) => crypto.getRandomValues(new Uint8Array(n)),
};
