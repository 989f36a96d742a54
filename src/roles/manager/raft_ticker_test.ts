import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { RaftTicker } from "./raft_ticker.ts";

const TICK_MS = 100;

function ticking(idle: number) {
  const clock = new ManualClock();
  const node = { idle, ticks: 0, tick: () => void node.ticks++, idleTicks: () => node.idle };
  const state = { wakeUps: 0 };
  const ticker = new RaftTicker({
    clock,
    node,
    tickMs: TICK_MS,
    onTick: () => void state.wakeUps++,
  });
  ticker.plan();
  return { clock, node, ticker, state };
}

Deno.test("ticks without an effect need no timer of their own", async () => {
  const { clock, node, state } = ticking(5);
  await clock.advance(20 * TICK_MS);
  assert.equal(node.ticks, 20);
  assert.equal(state.wakeUps, 4);
});

Deno.test("an input first gets the ticks that have passed, and can bring the next one forward", async () => {
  const { clock, node, ticker, state } = ticking(5);
  await clock.advance(2.5 * TICK_MS);
  assert.equal(node.ticks, 0);
  ticker.catchUp();
  assert.equal(node.ticks, 2);
  node.idle = 1;
  ticker.plan();
  await clock.advance(0.5 * TICK_MS);
  assert.equal(node.ticks, 3);
  assert.equal(state.wakeUps, 1);
});

Deno.test("a process that was stopped counts no more ticks than its timer was set for", () => {
  const clock = { time: 0, now: () => 0, monotonic: () => clock.time, after: () => () => {} };
  const node = { ticks: 0, tick: () => void node.ticks++, idleTicks: () => 4 };
  const ticker = new RaftTicker({ clock, node, tickMs: TICK_MS, onTick: () => {} });
  clock.time = 1_000 * TICK_MS;
  ticker.catchUp();
  assert.equal(node.ticks, 4);
  ticker.catchUp();
  assert.equal(node.ticks, 4);
});

Deno.test("without other members there is no timer", async () => {
  const { clock, node, ticker, state } = ticking(Infinity);
  await clock.advance(1_000 * TICK_MS);
  assert.equal(clock.timers, 0);
  assert.equal(state.wakeUps, 0);
  node.idle = 1;
  ticker.catchUp();
  ticker.plan();
  await clock.advance(TICK_MS);
  assert.equal(node.ticks, 2, "one that had passed, and one of the timer");
});

Deno.test("heartbeats that put an election off do not replace its timer each time", async () => {
  const { clock, ticker } = ticking(10);
  const after = clock.after.bind(clock);
  let timers = 0;
  clock.after = (ms, run) => (timers++, after(ms, run));
  for (let heartbeat = 0; heartbeat < 40; heartbeat++) {
    await clock.advance(3 * TICK_MS);
    ticker.catchUp();
    ticker.plan();
  }
  assert.ok(timers <= 12, `${timers} timers`);
});
