import assert from "node:assert/strict";
import { abortable, pause } from "./abortable.ts";

const DAY_MS = 86_400_000;

Deno.test("abortable settles like its promise", async () => {
  const { signal } = new AbortController();
  assert.equal(await abortable(Promise.resolve(1), signal), 1);
  await assert.rejects(abortable(Promise.reject(new Error("failed")), signal), /failed/);
});

Deno.test("abortable rejects with the signal's reason, and handles a later failure", async () => {
  const stop = new AbortController();
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const waiting = abortable(first.promise, stop.signal);
  stop.abort(new Error("stopped"));
  await assert.rejects(waiting, /stopped/);
  await assert.rejects(abortable(second.promise, stop.signal), /stopped/);
  first.reject(new Error("late"));
  second.reject(new Error("late"));
});

Deno.test("pause ends without an error when its signal is aborted", async () => {
  const stop = new AbortController();
  const waiting = pause(DAY_MS, stop.signal);
  stop.abort();
  await waiting;
  await pause(DAY_MS, stop.signal);
});
