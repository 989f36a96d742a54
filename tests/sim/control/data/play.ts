import { drawDataOptions, STEPS } from "./options.ts";
import { LEADER_METHODS } from "./methods.ts";
import { simulateData } from "./run.ts";

/** From this many seeds on, each simulated control method must have succeeded at least once. */
const SEEDS_FOR_ALL_METHODS = 500;

/** Runs one seed with data, and prints all its events. */
export async function playOneWithData(seed: number): Promise<void> {
  const options = drawDataOptions(seed);
  console.log(JSON.stringify(options));
  const { failure } = await simulateData(options, console.log);
  if (failure !== undefined) Deno.exitCode = 1;
}

export async function playManyWithData(from: number, count: number): Promise<void> {
  const started = performance.now();
  const unused = new Set([
    ...LEADER_METHODS,
    ...Object.values(STEPS).flatMap(({ methods = [] }) => methods),
  ]);
  const sum = { failed: 0, virtualMs: 0, steps: 0, starts: 0, moves: 0, copies: 0, restores: 0 };
  for (let seed = from; seed < from + count; seed++) {
    const { failure, counts, ...result } = await simulateData(drawDataOptions(seed));
    for (const method of result.performed) unused.delete(method);
    sum.virtualMs += result.virtualMs;
    sum.steps += result.steps;
    sum.starts += counts.starts;
    sum.moves += counts.move;
    sum.copies += counts["take-over"];
    sum.restores += counts.restore;
    if (failure === undefined) continue;
    sum.failed++;
    console.log(`FAILED seed ${seed}: ${failure}\n  deno task sim-control --data --seed ${seed}`);
  }
  console.log(
    `${count} seeds with data from ${from}: ${count - sum.failed} passed, ${sum.failed} failed ` +
      `in ${((performance.now() - started) / 1000).toFixed(0)} s; ` +
      `${(sum.virtualMs / 3_600_000).toFixed(1)} virtual hours, ${sum.steps} steps, ` +
      `${sum.starts} starts with data (${sum.moves} after a move, ${sum.copies} after a ` +
      `take-over, ${sum.restores} after a restore)`,
  );
  const isIncomplete = count >= SEEDS_FOR_ALL_METHODS && unused.size > 0;
  if (isIncomplete) console.log(`FAILED: no call of ${[...unused].join(", ")} has succeeded`);
  if (sum.failed > 0 || isIncomplete) Deno.exitCode = 1;
}
