import { drawPromiseOptions } from "./options.ts";
import { simulatePromises } from "./run.ts";

/** Runs these seeds. A single seed prints all that happens. */
export async function playPromises(from: number, count: number): Promise<void> {
  const started = performance.now();
  let failed = 0;
  let virtualMs = 0;
  for (let seed = from; seed < from + count; seed++) {
    const options = drawPromiseOptions(seed);
    if (count === 1) console.log(JSON.stringify(options));
    const result = await simulatePromises(options, count === 1 ? console.log : undefined);
    virtualMs += result.virtualMs;
    if (result.failure === undefined) continue;
    failed++;
    console.log(`FAILED seed ${seed} (${result.episode}): ${result.failure}`);
    console.log(`  deno task sim-control --promise --seed ${seed}`);
  }
  const seconds = ((performance.now() - started) / 1000).toFixed(0);
  console.log(
    `${count} seeds with promises from ${from}: ${count - failed} passed, ${failed} failed ` +
      `in ${seconds} s; ${(virtualMs / 3_600_000).toFixed(1)} virtual hours`,
  );
  if (failed > 0) Deno.exitCode = 1;
}
