import assert from "node:assert/strict";
import { giveTurn } from "./abortable.ts";
import { Semaphore } from "./semaphore.ts";

Deno.test("work beyond the maximum waits, and starts in order of arrival", async () => {
  const semaphore = new Semaphore(2);
  const gates = Array.from({ length: 5 }, () => Promise.withResolvers<number>());
  const started: number[] = [];
  const run = (i: number) =>
    semaphore.run(() => {
      started.push(i);
      return gates[i]!.promise;
    });
  const runs = [0, 1, 2, 3].map(run);
  assert.deepEqual([started, semaphore.waiting], [[0, 1], 2]);
  gates[1]!.resolve(1);
  await runs[1];
  runs.push(run(4));
  await giveTurn();
  assert.deepEqual([started, semaphore.waiting], [[0, 1, 2], 2]);
  gates.forEach(({ resolve }, i) => resolve(i));
  assert.deepEqual(await Promise.all(runs), [0, 1, 2, 3, 4]);
  assert.deepEqual([started, semaphore.waiting], [[0, 1, 2, 3, 4], 0]);
});

Deno.test("an error reaches only its own caller, and frees the place", async () => {
  const semaphore = new Semaphore(1);
  const outcomes = await Promise.allSettled([
    semaphore.run(() => Promise.reject(new Error("rejects"))),
    semaphore.run(() => assert.fail("throws")),
    semaphore.run(() => Promise.resolve()),
  ]);
  assert.deepEqual(outcomes.map(({ status }) => status), ["rejected", "rejected", "fulfilled"]);
});

Deno.test("work that hangs gives its place to others after a time, and only once", async () => {
  const semaphore = new Semaphore(1, { holdMs: 1 });
  const { promise: hangs, resolve: finish } = Promise.withResolvers<string>();
  const first = semaphore.run(() => hangs);
  assert.equal(await semaphore.run(() => Promise.resolve("second")), "second");
  finish("first");
  assert.equal(await first, "first");
  const later = [1, 2].map(() => semaphore.run(() => Promise.resolve()));
  assert.equal(semaphore.waiting, 1);
  await Promise.all(later);
});

Deno.test("urgent work goes ahead of the work that waits", async () => {
  const semaphore = new Semaphore(1);
  const started: string[] = [];
  const run = (name: string, isUrgent: boolean) =>
    semaphore.run(async () => void started.push(name), { isUrgent });
  const runs = [run("first", false), run("worker", false), run("db", true), run("web", true)];
  assert.equal(semaphore.waiting, 3);
  await Promise.all(runs);
  assert.deepEqual(started, ["first", "db", "web", "worker"]);
});
