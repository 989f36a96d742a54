import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Connection } from "./connection.ts";
import { appendFrame, FrameKind } from "./frame.ts";
import { GrowBuffer } from "./grow_buffer.ts";
import { IDLE_TIMEOUT_MS, LIMITS } from "./limits.ts";

/** The connection has no streams, so every write is a ping. */
function idleConnection() {
  const clock = new ManualClock();
  const pings: number[] = [];
  const connection = new Connection({
    channel: {
      write: () => pings.push(clock.monotonic()) > 0,
      backlogBytes: 0,
      end() {},
      destroy() {},
      start() {},
    },
    dialler: true,
    peer: { role: "anonymous" },
    peerLabel: "the peer",
    limits: LIMITS.manager,
    clock,
  });
  const pong = () => {
    const bytes = new GrowBuffer(64);
    appendFrame(bytes, FrameKind.Pong, 0, new Uint8Array(8));
    connection.onData(bytes.take());
  };
  return { clock, connection, pings, pong };
}

Deno.test("a silent peer has more than 5 s to answer a ping, and is given up after 15 s", async () => {
  for (let phaseMs = 0; phaseMs < 5_000; phaseMs += 250) {
    const { clock, connection, pings, pong } = idleConnection();
    await clock.advance(phaseMs);
    pong();
    await clock.advance(IDLE_TIMEOUT_MS - 1);
    assert.ok(!connection.closed.aborted);
    await clock.advance(1);
    assert.match(connection.closed.reason.message, /silent for 15000 ms/);
    assert.ok(clock.monotonic() - pings[0]! > 5_000);
  }
});

Deno.test("after this process was blocked, the peer's waiting data still counts", async () => {
  const { clock, connection, pong } = idleConnection();
  clock.work(60_000);
  await clock.advance(2_000);
  pong();
  await clock.advance(10_000);
  assert.ok(!connection.closed.aborted);
});
