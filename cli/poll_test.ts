import assert from "node:assert/strict";
import { ApiError } from "@/src/client/client.ts";
import { AGAIN, poll } from "./poll.ts";

function recorder() {
  const pauses: number[] = [];
  const sleep = (ms: number, signal?: AbortSignal) => {
    pauses.push(ms);
    return signal?.aborted ? Promise.reject(signal.reason) : Promise.resolve();
  };
  return { pauses, sleep };
}

/** A check that gives these answers in turn, and throws those that are errors. */
const answering = (...answers: unknown[]) => (count: number) =>
  answers[count] instanceof Error
    ? Promise.reject(answers[count])
    : Promise.resolve(answers[count]);

const NO_LEADER = new ApiError(503, "no leader");

Deno.test("a poll pauses only between checks, and its result can be undefined", async () => {
  const env = recorder();
  assert.equal(await poll(env, { everyMs: 5 }, answering(AGAIN, AGAIN, undefined)), undefined);
  assert.deepEqual(env.pauses, [5, 5]);
});

Deno.test("a poll outlasts only failures that can pass, and only so many in a row", async () => {
  const run = (maxFailures: number, ...answers: unknown[]) =>
    poll(recorder(), { everyMs: 5, maxFailures }, answering(...answers, "done"));
  assert.equal(await run(2, NO_LEADER, NO_LEADER, AGAIN, NO_LEADER, NO_LEADER), "done");
  await assert.rejects(run(2, NO_LEADER, NO_LEADER, NO_LEADER), /no leader/);
  await assert.rejects(run(0, NO_LEADER), /no leader/);
  await assert.rejects(run(2, new ApiError(404, "no such node")), /no such node/);
});

Deno.test("a signal ends a poll", async () => {
  const signal = AbortSignal.abort(new Error("interrupted"));
  await assert.rejects(poll(recorder(), { everyMs: 5, signal }, answering(AGAIN)), /interrupted/);
});
