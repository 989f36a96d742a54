import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SharedTimers } from "./shared_timers.ts";

Deno.test("timers that are due together fire in one turn of the event loop, and never early", async () => {
  const clock = new ManualClock(1_000.5);
  const timers = new SharedTimers(clock);
  const order: string[] = [];
  timers.after(23, () => {
    order.push("first");
    queueMicrotask(() => order.push("end of the turn"));
  });
  clock.work(1);
  timers.after(24, () => order.push("second"));
  assert.equal(clock.timers, 1);
  await clock.advance(23.9);
  assert.equal(order.length, 0);
  await clock.advance(10);
  assert.deepEqual(order, ["first", "second", "end of the turn"]);
});

Deno.test("cancelling one timer leaves the others, even those with the same function", async () => {
  const clock = new ManualClock();
  const timers = new SharedTimers(clock);
  let calls = 0;
  const count = () => void calls++;
  const cancel = timers.after(20, count);
  timers.after(20, count);
  cancel();
  cancel();
  // A timer that cancels a later one of its slot.
  timers.after(20, () => cancelLast());
  const cancelLast = timers.after(20, count);
  await clock.advance(30);
  assert.equal(calls, 1);
});

Deno.test("cancelled timers do not keep the process alive", async () => {
  const module = new URL("./real_clock.ts", import.meta.url);
  const code = `import { realClock } from "${module}";
    const cancels = [realClock.after(600_000, () => {}), realClock.after(600_000, () => {})];
    for (const cancel of cancels) cancel();`;
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", code],
    signal: AbortSignal.timeout(30_000),
  }).output();
  assert.ok(success);
});
