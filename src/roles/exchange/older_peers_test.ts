/** A peer that cannot resume an exchange, as 0.1.0 cannot, is refused with its way out. */
import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { silentLogger } from "../../base/log.ts";
import type { BulkStream } from "../bulk_streams.ts";
import { NodeExchanges } from "./node.ts";
import { openExchange } from "./open.ts";

const { signal } = new AbortController();

/** A stream with these messages. The reasons of its cancellations go to `reasons`. */
function streamOf(messages: readonly unknown[], reasons: string[]): Promise<BulkStream> {
  const stream = {
    signal,
    cancel: (reason: string) => reasons.push(reason),
    async *[Symbol.asyncIterator]() {
      yield* messages;
    },
  };
  return Promise.resolve({ stream, release() {} } as unknown as BulkStream);
}

Deno.test("a manager refuses the answer of such a node", async () => {
  const reasons: string[] = [];
  const open = () => streamOf([{ status: 200, contentType: "application/json" }], reasons);
  const request = { taskId: "", nodeId: "n", method: "GET", path: "about", headers: [] };
  await assert.rejects(
    openExchange(request, { open, clock: new ManualClock(), newId: () => "id" }, signal),
    /node's fleet is too old .*replace its executable/,
  );
  assert.equal(reasons.length, 1);
});

Deno.test("a node refuses the request of such a manager", async () => {
  const reasons: string[] = [];
  const node = new NodeExchanges({
    dialEngine: () => assert.fail("the engine is asked"),
    containerOf: () => "c",
    clock: new ManualClock(),
    logger: silentLogger,
  });
  await node.serve({ taskId: "t", path: "json" }, () => streamOf([], reasons));
  assert.match(reasons.join(), /manager's fleet is too old .*replace its executable/);
});
