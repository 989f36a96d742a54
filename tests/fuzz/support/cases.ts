import assert from "node:assert/strict";
import { randomInt, SeededRandom } from "../../../src/base/random.ts";

const SECONDS = Number(Deno.env.get("FLEET_FUZZ_SECONDS") ?? 1);
const SEED = Number(Deno.env.get("FLEET_FUZZ_SEED") ?? 1);
/** A reader blocks the agent, so no input may cost more processor time than this. */
const MAX_CPU_MS = 1_000;
const MAX_CHARS = 300_000;

/** The random choices of one case. */
export class Draw extends SeededRandom {
  below(bound: number): number {
    return randomInt(this, bound);
  }

  oneOf<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  /** Up to three edits of `text`, which insert, remove or repeat its own parts and `words`. */
  mutated(text: string, words: readonly string[]): string {
    for (let edits = this.below(4); edits > 0; edits--) {
      const at = this.below(text.length + 1);
      const own = text.slice(at, at + this.below(20));
      const part = this.oneOf(["", own, this.oneOf(words), String.fromCharCode(this.below(256))]);
      const times = this.below(30) === 0 ? this.oneOf([100, 5_000, 100_000]) : 1;
      const added = part.repeat(Math.min(times, MAX_CHARS / part.length));
      text = text.slice(0, at) + added + text.slice(at + this.oneOf([0, 0, 1, own.length]));
    }
    return text;
  }
}

/**
 * Checks random inputs for `FLEET_FUZZ_SECONDS`. Each case has its own seed, counted from
 * `FLEET_FUZZ_SEED`, so the seed in a failure repeats that case first.
 */
export async function tryCases<T>(
  make: (draw: Draw) => T,
  check: (input: T) => void | Promise<void>,
): Promise<void> {
  const endMs = performance.now() + SECONDS * 1_000;
  let seed = SEED;
  do {
    const input = make(new Draw(seed));
    try {
      const beganMs = performance.now();
      await check(input);
      if (performance.now() - beganMs < MAX_CPU_MS) continue;
      // The machine may just be busy.
      const usedMs = cpuMs();
      await check(input);
      assert(cpuMs() - usedMs < MAX_CPU_MS, `the input took ${cpuMs() - usedMs} ms`);
    } catch (cause) {
      throw new Error(`FLEET_FUZZ_SEED=${seed}: ${JSON.stringify(input).slice(0, 500)}`, { cause });
    }
  } while (seed++, performance.now() < endMs);
  if (SECONDS > 1) console.log(`${seed - SEED} cases`);
}

/** This thread's time in user mode; see proc_pid_stat(5). */
function cpuMs(): number {
  const stat = Deno.readTextFileSync("/proc/thread-self/stat");
  return Number(stat.slice(stat.lastIndexOf(")")).split(" ")[12]) * 10;
}
