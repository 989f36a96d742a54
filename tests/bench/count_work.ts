/** Prints the work of each hot path as JSON. `speed_test.ts` starts it with the right V8 flags. */
import { Session } from "node:inspector/promises";
import { getHeapStatistics } from "node:v8";

export interface Work {
  /** Calls of JavaScript functions, plus runs of their branches and loop bodies. */
  readonly steps: number;
  /** Allocated memory. It also shows the work of built-ins, such as copies, JSON and sorting. */
  readonly kib: number;
}

/** The first rounds also load code and fill caches. */
const WARM_UP_ROUNDS = 2;

const session = new Session();
session.connect();
await session.post("Profiler.enable");
await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
// V8 counts only in code that it loads after the start of the coverage.
const { hotPaths } = await import("./hot_paths.ts");

/** The steps since the last call. */
async function takeSteps(): Promise<number> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  return result.flatMap(({ functions }) => functions).flatMap(({ ranges }) => ranges)
    .reduce((sum, { count }) => sum + count, 0);
}

/** V8's own total of allocations is not exact, so the heap's growth stands for it. */
function usedKib(): number {
  const { used_heap_size, external_memory } = getHeapStatistics();
  return (used_heap_size + external_memory) / 1024;
}

const counted: Record<string, Work> = {};
for (const [name, run] of Object.entries(await hotPaths())) {
  for (let round = 0; round < WARM_UP_ROUNDS; round++) await run();
  await takeSteps();
  (globalThis as unknown as { gc(): void }).gc();
  const before = usedKib();
  await run();
  const kib = Math.round(usedKib() - before);
  counted[name] = { steps: await takeSteps(), kib };
}
console.log(JSON.stringify(counted));
Deno.exit();
