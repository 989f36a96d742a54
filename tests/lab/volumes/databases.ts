/**
 * `deno task faults databases [--steps N] [--seed N] [--only KIND,…]`: PostgreSQL and SQLite must
 * keep every acknowledged row through random commands and faults.
 */
import { parseArgs } from "node:util";
import { compile } from "@/scripts/compile.ts";
import { setup } from "@/scripts/setup.ts";
import { databaseChaos } from "../support/databases/run.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    steps: { type: "string", default: "200" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    only: { type: "string" },
  },
});
await setup("tests");
await compile();
const startedMs = Date.now();
const { acknowledged, excused, advised } = await databaseChaos("db-long", {
  seed: Number(values.seed),
  steps: Number(values.steps),
  ...(values.only === undefined ? {} : { only: values.only.split(",") }),
  log: console.log,
});
console.log(`Typed on the doctor's advice: ${advised.join(", ")}`);
console.log(
  `${values.steps} steps in ${Math.round((Date.now() - startedMs) / 1000)} s: ${acknowledged} ` +
    `rows acknowledged, ${excused} lost as announced by take-overs and restores, no other row lost`,
);
