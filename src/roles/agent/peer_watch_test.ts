import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { PeerWatch } from "./peer_watch.ts";

/** Watches `count` peers in virtual time. `delayOf` gives a probe's round trip, or loses it. */
function world(count: number) {
  let timer: { atMs: number; fn: () => void } | undefined;
  let replies: { atMs: number; address: string }[] = [];
  const state = {
    nowMs: 0,
    sent: 0,
    /** How late each timer fires. */
    lagMs: 0,
    changes: [] as string[],
    delayOf: (_address: string, _isDoubted: boolean): number | undefined => 1,
    pass(ms: number) {
      const endMs = state.nowMs + ms;
      while (timer && timer.atMs <= endMs) {
        state.nowMs = timer.atMs;
        timer.fn();
      }
      state.nowMs = endMs;
    },
  };
  const watch = new PeerWatch({
    logger: silentLogger,
    clock: {
      now: () => state.nowMs,
      monotonic: () => state.nowMs,
      after(ms, fn) {
        timer = { atMs: state.nowMs + ms + state.lagMs, fn };
        return () => timer = undefined;
      },
    },
    probes: {
      send(address, isDoubted) {
        state.sent++;
        const ms = state.delayOf(address, isDoubted);
        if (ms !== undefined) replies.push({ address, atMs: state.nowMs + ms });
      },
      answered() {
        const due = replies.filter(({ atMs }) => atMs <= state.nowMs);
        replies = replies.filter(({ atMs }) => atMs > state.nowMs);
        return due.map(({ address }) => address);
      },
      close() {},
    },
  });
  watch.onChange((silent) => state.changes.push([...silent].flat().join(" ")));
  watch.watch(new Map(Array.from({ length: count }, (_, i) => [`n${i}`, `a${i}`])));
  return Object.assign(state, { watch });
}

Deno.test("a dead peer is silent within 2 s, lost after 20 s, and back after steady answers", () => {
  for (let phaseMs = 0; phaseMs < 600; phaseMs += 100) {
    const w = world(3);
    w.pass(phaseMs);
    w.delayOf = (address) => address === "a1" ? undefined : 1;
    w.pass(2_000);
    assert.deepEqual(w.changes, ["n1 silent"]);
    w.pass(18_500);
    w.delayOf = () => 1;
    w.pass(2_000);
    assert.deepEqual(w.changes, ["n1 silent", "n1 lost"]);
    w.pass(2_000);
    assert.equal(w.changes.at(-1), "");
  }
});

Deno.test("a day with 2 % loss in each direction makes no peer silent", () => {
  const w = world(2);
  const random = new SeededRandom(1);
  const passes = () => random.float() > 0.04;
  w.delayOf = (_, isDoubted) => passes() || (isDoubted && passes()) ? 1 : undefined;
  w.pass(86_400_000);
  assert.deepEqual(w.changes, []);
});

Deno.test("slow paths, dropped pings and pauses of the agent make no peer silent", () => {
  const w = world(2);
  w.delayOf = (address, isDoubted) => address === "a0" ? 1_200 : isDoubted ? 1 : undefined;
  w.pass(60_000);
  w.lagMs = 20_000;
  w.pass(600_000);
  assert.deepEqual(w.changes, []);
});

Deno.test("a peer that answers only now and then stays silent", () => {
  const w = world(1);
  w.delayOf = () => w.nowMs % 5_000 < 3_000 ? undefined : 1;
  w.pass(600_000);
  assert.deepEqual(w.changes, ["n0 silent"]);
});

Deno.test("a thousand peers take turns, at a bounded rate even when all are dead", () => {
  const w = world(1_000);
  w.delayOf = (address) => address === "a999" ? undefined : 1;
  w.pass(12_000);
  assert.deepEqual(w.changes, ["n999 silent"]);
  assert(w.sent < 12 * 115, `${w.sent}`);
  w.sent = 0;
  w.delayOf = () => undefined;
  w.pass(10_000);
  assert(w.sent < 10 * 550, `${w.sent}`);
});

Deno.test("a peer that is no longer watched is forgotten, and gets no probes", () => {
  const w = world(1);
  w.delayOf = () => undefined;
  w.pass(3_000);
  w.watch.watch(new Map());
  w.sent = 0;
  w.pass(3_000);
  assert.deepEqual([w.changes, w.sent], [["n0 silent", ""], 0]);
});
