import assert from "node:assert/strict";
import { ExchangeWorld } from "@/tests/support/exchange_world.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { eventually } from "../../adapters/rpc/test_support.ts";
import { abortable } from "../../base/abortable.ts";
import { FleetError } from "../../base/errors.ts";
import { readAnswer } from "../../base/http/answer.ts";
import { resultLines, resultOf } from "../../base/http/result_lines.ts";
import { silentLogger } from "../../base/log.ts";
import { NodeExchanges } from "./node.ts";
import { needing } from "@/tests/support/needs.ts";

const { test } = needing("openssl");

/**
 * Starts a request about a node. The node's work runs until `finish` is called or it is aborted.
 */
async function startWork() {
  const world = await ExchangeWorld.start(() => Promise.resolve());
  const clock = new ManualClock();
  const done = Promise.withResolvers<string>();
  const began = Promise.withResolvers<AbortSignal>();
  const node = new NodeExchanges({
    dialEngine: () => Promise.reject(new Error("no engine")),
    containerOf: () => undefined,
    answers: {
      answer(_, signal) {
        began.resolve(signal);
        return Promise.resolve(resultLines(() => abortable(done.promise, signal)));
      },
    },
    clock,
    logger: silentLogger,
  });
  world.node = node;
  const asker = new AbortController();
  const request = { taskId: "", nodeId: "wrk1", path: "data-fetch" };
  const connection = await world.open(request, { signal: asker.signal });
  const result = resultOf(await readAnswer(connection, asker.signal));
  result.catch(() => {});
  return {
    world,
    clock,
    node,
    asker,
    result,
    signal: await began.promise,
    finish: () => done.resolve("done"),
    /** Breaks the connections, and waits until the exchange has a new stream. */
    async cutAndResume(): Promise<void> {
      const resumed = Promise.withResolvers<void>();
      world.node = {
        serve: (message, openStream) =>
          node.serve(message, async () => {
            const opened = await openStream();
            resumed.resolve();
            return opened;
          }),
      };
      world.cut();
      await resumed.promise;
      await clock.settle();
    },
    /** Breaks the connections, and waits until the asker has given up. */
    async cutForGood(): Promise<void> {
      const refusal = new FleetError("not-found", "no way to the node");
      world.node = {
        async serve(_, openStream) {
          const { stream, release } = await openStream();
          stream.cancel(refusal.message, refusal.kind);
          release();
        },
      };
      world.cut();
      await assert.rejects(result, /the transfer cannot continue/);
      await eventually("the node waits for a new stream", () => clock.timers > 0);
    },
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  };
}

test("a node's work goes on when its exchange is resumed", async () => {
  await using work = await startWork();
  await work.cutAndResume();
  await work.clock.advance(60_000);
  work.finish();
  assert.equal(await work.result, "done");
});

test("a node's work is aborted when the asker cancels", async () => {
  for (const isResumed of [false, true]) {
    await using work = await startWork();
    if (isResumed) await work.cutAndResume();
    assert(!work.signal.aborted);
    work.asker.abort(new FleetError("canceled", "the move was cancelled"));
    await eventually("the work is aborted", () => work.signal.aborted);
  }
});

test("a node's work is aborted when its exchange is not resumed within 30 s", async () => {
  await using work = await startWork();
  await work.cutForGood();
  await work.clock.advance(29_000);
  assert(!work.signal.aborted);
  await work.clock.advance(1_000);
  assert(work.signal.aborted);
});

test("a node's work is aborted when the node stops", async () => {
  await using work = await startWork();
  await work.cutForGood();
  work.node.close();
  await work.clock.settle();
  assert(work.signal.aborted);
  assert.equal(work.clock.timers, 0);
});

test("a node's work is aborted when the asker cancels before the answer begins", async () => {
  await using world = await ExchangeWorld.start(() => Promise.resolve());
  const began = Promise.withResolvers<AbortSignal>();
  world.node = new NodeExchanges({
    dialEngine: () => Promise.reject(new Error("no engine")),
    containerOf: () => undefined,
    answers: {
      answer(_, signal) {
        began.resolve(signal);
        return abortable(new Promise<never>(() => {}), signal);
      },
    },
    clock: new ManualClock(),
    logger: silentLogger,
  });
  const asker = new AbortController();
  const request = { taskId: "", nodeId: "wrk1", path: "health" };
  const refused = assert.rejects(world.open(request, { signal: asker.signal }));
  const signal = await began.promise;
  asker.abort(new FleetError("canceled", "the client has gone"));
  await refused;
  await eventually("the work is aborted", () => signal.aborted);
});
