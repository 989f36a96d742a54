import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";

const SECONDS = Number(Deno.env.get("FLEET_FUZZ_SECONDS") ?? 0);
const SEED = Number(Deno.env.get("FLEET_FUZZ_SEED") ?? 1);
/** Processor time for one input. It is only checked in long runs, where other tests do not run. */
const MAX_CPU_MS = 2_000;
const MAX_CHARS = 200_000;

/** Seeded choices and changes of texts. */
export class Dice {
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  below(limit: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor(this.#state / 2 ** 32 * limit);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  /** Makes up to three changes: inserts or repeats `words`, cuts text, removes or copies lines. */
  mutated(text: string, words: readonly string[]): string {
    for (let left = 1 + this.below(3); left > 0; left--) {
      const at = this.below(text.length + 1);
      const lines = text.split("\n");
      const insert = (word: string) => text.slice(0, at) + word + text.slice(at);
      text = this.pick([
        () => insert(this.pick(words)),
        () => insert(this.pick(words).repeat(this.below(40) === 0 ? 80_000 : 3)),
        () => text.slice(0, at) + text.slice(at + 1 + this.below(8)),
        () => lines.toSpliced(this.below(lines.length), 1).join("\n"),
        () => lines.toSpliced(this.below(lines.length), 0, this.pick(lines)).join("\n"),
      ])().slice(0, MAX_CHARS);
    }
    return text;
  }
}

/** Checks `runs` inputs, and further ones until FLEET_FUZZ_SECONDS have passed. */
export async function fuzzTexts<T>(
  runs: number,
  make: (dice: Dice) => T,
  check: (input: T) => Promise<void>,
): Promise<void> {
  const dice = new Dice(SEED);
  const end = performance.now() + SECONDS * 1000;
  let run = 0;
  for (; run < runs || performance.now() < end; run++) {
    const input = make(dice);
    const before = process.cpuUsage();
    try {
      await check(input);
      const ms = process.cpuUsage(before).user / 1000;
      assert(SECONDS === 0 || ms < MAX_CPU_MS, `it took ${ms} ms`);
    } catch (cause) {
      const shown = JSON.stringify(input).replaceAll(/(.{1,12}?)\1{50,}/g, "$1$1…").slice(0, 4_000);
      throw new Error(`FLEET_FUZZ_SEED=${SEED}, input ${run}: ${shown}`, { cause });
    }
  }
  if (SECONDS > 0) console.log(`${run} inputs`);
}

/** The message of a refused input. Any other error is a bug, and is thrown again. */
export function refusal(error: unknown): string {
  if (error instanceof FleetError && error.kind === "invalid") return error.message;
  throw error;
}
