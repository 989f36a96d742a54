/**
 * Proves that the simulator finds each old fault, and that today's code passes the same seed.
 *
 *     deno run -A tests/sim/control/data/find_old_faults.ts [NAME]
 */
import { runPatched } from "../patches.ts";
import { OLD_FAULTS, type OldFault, patchesOf } from "./old_faults.ts";
import { drawDataOptions } from "./options.ts";
import { simulateData } from "./run.ts";

const MAX_SEEDS = 100;
const SEARCH = "--search";

const run = ({ options }: OldFault, seed: number) =>
  simulateData({ ...drawDataOptions(seed), ...options });

/** Runs in a process that has the patched file. Prints the first seed that shows the fault. */
async function search(fault: OldFault): Promise<void> {
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    const { failure = "" } = await run(fault, seed);
    if (fault.failure.test(failure)) return console.log(`${seed} ${failure}`);
  }
}

async function proveAll(names: readonly string[]): Promise<void> {
  let failed = 0;
  for (const name of names) {
    const fault = OLD_FAULTS[name]!;
    const found = await runPatched(patchesOf(fault), import.meta.filename!, [SEARCH, name]);
    const problem = found === ""
      ? `none of ${MAX_SEEDS} seeds finds it`
      : (await run(fault, parseInt(found))).failure;
    if (problem !== undefined) failed++;
    console.log(problem === undefined ? `${name}: seed ${found}` : `FAILED ${name}: ${problem}`);
  }
  console.log(`old faults: ${names.length - failed} passed, ${failed} failed`);
  if (failed > 0) Deno.exitCode = 1;
}

if (Deno.args[0] === SEARCH) await search(OLD_FAULTS[Deno.args[1]!]!);
else await proveAll(Deno.args.length > 0 ? Deno.args : Object.keys(OLD_FAULTS));
