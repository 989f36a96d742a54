import assert from "node:assert/strict";
import { realClock } from "./real_clock.ts";

Deno.test("a timer of 30 days does not fire before a short one", async () => {
  const first = Promise.withResolvers<number>();
  const timers = [30 * 86_400_000, 5].map((ms) => realClock.after(ms, () => first.resolve(ms)));
  assert.equal(await first.promise, 5);
  for (const cancel of timers) cancel();
});
