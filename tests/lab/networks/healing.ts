/**
 * `deno task faults healing [--steps N] [--seed N]`: random faults while the only manager is off.
 */
import { parseArgs } from "node:util";
import { compile } from "@/scripts/compile.ts";
import { setup } from "@/scripts/setup.ts";
import { healing } from "../support/healing.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    steps: { type: "string", default: "40" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
  },
});
await setup("tests");
await compile();
console.log(`seed ${values.seed}`);
const cures = await healing("healing", {
  seed: Number(values.seed),
  steps: Number(values.steps),
  log: console.log,
});
console.log(`${values.steps} steps, ${cures} cures: every client got its answers again`);
