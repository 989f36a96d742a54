import assert from "node:assert/strict";
import type { Task } from "../../model/tasks/task.ts";
import { followedWithoutGaps } from "./bursts.ts";
import { STDOUT } from "./frames.ts";
import { lineOf, type LineSource } from "./lines.ts";

const [LINES, BATCH] = [12_000, 100];
/** Three lines have the same time, as the parts of a long line do. */
const nanosOf = (i: number) => Math.floor(i / 3);

interface Engine {
  readonly skips: boolean;
  readonly msPerBatch: number;
  /** How many lines the first requests find. Later ones find all. */
  readonly written?: readonly number[];
}

/** Returns whether all lines arrive once and in order, and the requests. */
async function follow({ skips, msPerBatch, written = [] }: Engine) {
  let nowMs = 0;
  const requests: string[] = [];
  async function* read(
    { follow, since, tail }: { follow: boolean; since: string; tail?: number },
  ): LineSource {
    const length = written[requests.length] ?? LINES;
    requests.push(!follow ? "read" : tail ? "tail" : "follow");
    const all = Array.from({ length }, (_, i) => i).slice(tail ? -tail : 0)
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
  assert.deepEqual(await follow({ skips: true, msPerBatch: 1 }), {
    isWhole: true,
    requests: ["follow", "read", "tail"],
  });
});

Deno.test("a calm log needs one request", async () => {
  assert.deepEqual(await follow({ skips: false, msPerBatch: 200 }), {
    isWhole: true,
    requests: ["follow"],
  });
});

Deno.test("following resumes at the log's end, and a tail that leaves a gap is read again", async () => {
  const requestsAfter = async (firstRead: number) => {
    const result = await follow({ skips: false, msPerBatch: 1, written: [LINES, firstRead] });
    assert(result.isWhole);
    return result.requests.join(" ");
  };
  assert.equal(await requestsAfter(11_400), "follow read tail");
  assert.equal(await requestsAfter(6_000), "follow read tail read tail");
});
