import assert from "node:assert/strict";
import { advanced, measured } from "@/src/adapters/host/progress.ts";
import { withFreezeLimit } from "./freeze_limit.ts";

const { signal } = new AbortController();
const LIMITS = { stalledMs: 500, longestMs: 1_200, sampleMs: 5 };

const endless = (step: () => void) => async (limit: AbortSignal): Promise<void> => {
  for (;; await Deno.stat("/")) {
    limit.throwIfAborted();
    step();
  }
};

Deno.test("a freeze lasts while its work advances, and the call around it sees that progress", async () => {
  let told = 0;
  const work = () => withFreezeLimit(endless(advanced), signal, LIMITS);
  await assert.rejects(measured(work, () => told++, 5), /which was not enough/);
  assert.ok(told > 0);
});

Deno.test("a freeze ends when its work hangs", async () => {
  await assert.rejects(withFreezeLimit(endless(() => {}), signal, LIMITS), {
    message: /without progress/,
    facts: { isFrozenTooLong: true },
  });
});
