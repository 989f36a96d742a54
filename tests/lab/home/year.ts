/**
 * `deno task faults year [--months N] [--seed N] [--only KIND,…]`: apps with a standby must survive
 * their machines, and come home. `support/year/events.ts` has the kinds.
 */
import { parseArgs } from "node:util";
import { compile } from "@/scripts/compile.ts";
import { setup } from "@/scripts/setup.ts";
import { type EventKind, EVENTS } from "../support/year/events.ts";
import { liveThroughYear } from "../support/year/year.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    months: { type: "string", default: "12" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    only: { type: "string", default: Object.keys(EVENTS).join() },
  },
});
const only = values.only.split(",");
if (!only.every((kind): kind is EventKind => kind in EVENTS)) {
  throw new Error(`the kinds of event are ${Object.keys(EVENTS).join(", ")}`);
}
await setup("tests");
await compile();
const { confirmed, lost } = await liveThroughYear(`year-${values.seed}`, {
  seed: Number(values.seed),
  months: Number(values.months),
  only,
  log: console.log,
});
console.log(`${confirmed} orders confirmed, ${lost} lost as status had said, no other order lost`);
