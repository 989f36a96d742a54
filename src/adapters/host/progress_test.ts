import assert from "node:assert/strict";
import { advanced, measured, MeasuredCommand } from "./progress.ts";

const PERIOD_MS = 20;
const PERIODS = 15;

Deno.test("a call advances with its own processes and loops, and not with those of another call", async () => {
  const told = { works: 0, loops: 0, hangs: 0 };
  const over = new AbortController();
  const signal = AbortSignal.any([over.signal, AbortSignal.timeout(30_000)]);
  const call = (name: keyof typeof told, work: () => Promise<unknown>) =>
    measured(work, () => {
      told[name]++;
      if (Math.min(told.works, told.loops) >= PERIODS) over.abort();
    }, PERIOD_MS);
  await Promise.all([
    // Only the shell's child works.
    call("works", () => {
      const args = ["-c", "setpriv --pdeathsig KILL wc /dev/zero & wait"];
      return new MeasuredCommand("sh", { args, signal }).output();
    }),
    call(
      "hangs",
      () => new MeasuredCommand("tail", { args: ["-f", "/dev/null"], signal }).output(),
    ),
    call("loops", async () => {
      while (!signal.aborted) await Deno.stat("/").then(advanced);
    }),
  ]);
  assert(over.signal.aborted && told.hangs <= 2, JSON.stringify(told));
});
