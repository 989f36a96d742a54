import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { standingStream } from "./standing.ts";

Deno.test("a stream ends soon after its reader has lost the rights", async () => {
  const clock = new ManualClock();
  let stands = true;
  let left = false;
  const source = new ReadableStream<Uint8Array>({
    start: (out) => out.enqueue(new Uint8Array([1])),
    cancel: () => void (left = true),
  });
  const reader = standingStream(clock, () => stands, source).getReader();
  assert.deepEqual((await reader.read()).value, new Uint8Array([1]));
  const next = reader.read();
  await clock.advance(20_000);
  assert.equal(left, false);
  stands = false;
  await clock.advance(5_000);
  assert.equal((await next).done, true);
  assert.equal(left, true);
  assert.equal(clock.timers, 0);
});
