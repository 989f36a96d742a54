import assert from "node:assert/strict";
import { giveTurn } from "./abortable.ts";
import { runPool } from "./worker_pool.ts";

/** A pool of two workers over the items 0 to 4. The test ends the work of each item. */
function pool(options: Omit<Parameters<typeof runPool>[1], "limit"> = {}) {
  const gates = Array.from({ length: 5 }, () => Promise.withResolvers<string>());
  const state: { started: number[]; outcome?: unknown } = { started: [] };
  runPool([...gates.keys()], { limit: 2, ...options }, (item) => {
    state.started.push(item);
    return gates[item]!.promise;
  }).then((results) => state.outcome = results, (error: unknown) => state.outcome = error);
  const end = async (item: number, error?: Error): Promise<void> => {
    if (error) gates[item]!.reject(error);
    else gates[item]!.resolve(`r${item}`);
    await giveTurn();
  };
  return { state, end };
}

Deno.test("a slow item holds one worker, and the results keep the order of the items", async () => {
  const { state, end } = pool();
  assert.deepEqual(state, { started: [0, 1] });
  await end(1);
  assert.deepEqual(state, { started: [0, 1, 2] });
  for (const item of [2, 3, 4]) await end(item);
  assert.deepEqual(state, { started: [0, 1, 2, 3, 4] });
  await end(0);
  assert.deepEqual(state.outcome, ["r0", "r1", "r2", "r3", "r4"]);
});

Deno.test("an error rejects at once, and no further item starts", async () => {
  const first = new Error("first");
  for (const later of [undefined, new Error("later")]) {
    const { state, end } = pool();
    await end(1, first);
    assert.equal(state.outcome, first);
    await end(0, later);
    assert.deepEqual(state, { started: [0, 1], outcome: first });
  }
});

Deno.test("a pool that continues after errors runs all items, and then rejects with the first", async () => {
  const { state, end } = pool({ onError: "continue" });
  const first = new Error("first");
  await end(1, first);
  for (const item of [0, 2, 3]) await end(item, new Error("later"));
  assert.deepEqual(state, { started: [0, 1, 2, 3, 4] });
  await end(4);
  assert.equal(state.outcome, first);
});

Deno.test("after an abort, the pool waits for the started items and returns their results", async () => {
  const stop = new AbortController();
  const { state, end } = pool({ signal: stop.signal });
  await end(1);
  stop.abort();
  await end(2);
  assert.deepEqual(state, { started: [0, 1, 2] });
  await end(0);
  assert.deepEqual(state, { started: [0, 1, 2], outcome: ["r0", "r1", "r2"] });
});

Deno.test("a pool without items, or with an aborted signal, does nothing", async () => {
  const work = () => Promise.reject(new Error("an item has started"));
  assert.deepEqual(await runPool([], { limit: 2 }, work), []);
  assert.deepEqual(await runPool([1], { limit: 2, signal: AbortSignal.abort() }, work), []);
});
