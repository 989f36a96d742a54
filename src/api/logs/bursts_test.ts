import assert from "node:assert/strict";
import type { Task } from "../../model/task.ts";
import { followedWithoutGaps } from "./bursts.ts";
import { STDOUT } from "./frames.ts";
import { lineOf } from "./lines.ts";
import type { LineSource } from "./lines.ts";

const [LINES, BATCH] = [12_000, 100];
/** Three lines have the same time, as the parts of a long line do. */
const nanosOf = (i: number) => Math.floor(i / 3);

/** Returns the numbers of the lines that arrive, and the number of requests. */
async function follow({ skips, msPerBatch }: { skips: boolean; msPerBatch: number }) {
  let [nowMs, requests] = [0, 0];
  async function* read({ follow, since }: { follow: boolean; since: string }): LineSource {
    requests++;
    const all = Array.from({ length: LINES }, (_, i) => i)
      .filter((i) => nanosOf(i) >= Number(since.split(".")[1] ?? 0))
      .filter((i) => !(skips && follow && i >= 5_000 && i < 9_000));
    for (let at = 0; at < all.length; at += BATCH) {
      nowMs += msPerBatch;
      yield all.slice(at, at + BATCH).map((i) => {
        const text = `2026-01-01T00:00:00.${String(nanosOf(i)).padStart(9, "0")}Z ${i}`;
        return lineOf({} as Task, { stream: STDOUT, payload: new TextEncoder().encode(text) });
      });
    }
  }
  const source = followedWithoutGaps(read, "", new AbortController().signal, () => nowMs);
  const numbers = (await Array.fromAsync(source)).flat()
    .map(({ message }) => Number(new TextDecoder().decode(message)));
  return { isWhole: numbers.length === LINES && numbers.every((n, i) => n === i), requests };
}

Deno.test("a burst arrives whole, although the engine skips a file of a followed log", async () => {
  assert.deepEqual(await follow({ skips: true, msPerBatch: 1 }), { isWhole: true, requests: 3 });
});

Deno.test("a calm log needs one request", async () => {
  assert.deepEqual(await follow({ skips: false, msPerBatch: 200 }), { isWhole: true, requests: 1 });
});
