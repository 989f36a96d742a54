import assert from "node:assert/strict";
import fc from "fast-check";
import { DEFAULT_ELECTION_TICKS, DEFAULT_IDLE_HEARTBEATS } from "./config.ts";
import { TestCluster } from "./test_cluster.ts";

const IDS = ["1", "2", "3"];
/** Enough ticks for an idle group to begin its pauses. */
const UNTIL_PAUSES = 3 * (DEFAULT_IDLE_HEARTBEATS + 2);

/** Three members, led by member 1. */
function group() {
  const cluster = new TestCluster(IDS);
  cluster.elect("1");
  const seen = { heartbeats: 0, pauses: 0, campaigns: 0, down: [] as string[] };
  cluster.drop = (m) => {
    if (m.type === "pre-vote") seen.campaigns++;
    if (m.type === "heartbeat" && m.to === "2") {
      seen.heartbeats++;
      if (m.pause) seen.pauses++;
    }
    return seen.down.includes(m.from) || seen.down.includes(m.to);
  };
  const heartbeatsIn = (ticks: number) => {
    const before = seen.heartbeats;
    cluster.tick(ticks);
    return seen.heartbeats - before;
  };
  /** Runs until the leader has just announced a pause. */
  const untilPause = () => {
    const before = seen.pauses;
    for (let i = 0; i < UNTIL_PAUSES && seen.pauses === before; i++) cluster.tick();
    assert.equal(seen.pauses, before + 1);
  };
  return { cluster, seen, heartbeatsIn, untilPause };
}

Deno.test("an idle group sends a heartbeat every 13 ticks, and nobody campaigns", () => {
  const { cluster, seen, heartbeatsIn, untilPause } = group();
  untilPause();
  assert.equal(cluster.node("1").idleTicks(), 13);
  assert.equal(heartbeatsIn(130), 10);
  assert.equal(seen.campaigns, 0);
  assert.ok(cluster.node("1").status().peers.every(({ recentActive }) => recentActive));
});

const WAKERS: Record<string, (cluster: TestCluster) => void> = {
  "an entry": (cluster) => cluster.propose("1", "x"),
  "a read on the leader": (cluster) => cluster.node("1").readIndex("a"),
  "a read on a follower": (cluster) => cluster.node("2").readIndex("a"),
  "a lost connection": (cluster) => cluster.node("1").reportUnreachable("3"),
  "a restarted member": (cluster) => {
    cluster.member("3").restart();
    cluster.node("1").reportConnected();
  },
};

for (const [what, wake] of Object.entries(WAKERS)) {
  Deno.test(`${what} ends the pause`, () => {
    const { cluster, heartbeatsIn, untilPause } = group();
    untilPause();
    wake(cluster);
    cluster.settle();
    assert.ok(heartbeatsIn(9) >= 3);
  });
}

Deno.test("a leader that falls silent in a pause is replaced one election timeout later", () => {
  const { cluster, seen, untilPause } = group();
  untilPause();
  seen.down = ["1"];
  cluster.tick(2 * DEFAULT_ELECTION_TICKS - 1);
  assert.equal(seen.campaigns, 0);
  cluster.tick(DEFAULT_ELECTION_TICKS + 1);
  assert.ok(["2", "3"].includes(cluster.node("2").leader));
  cluster.tick(DEFAULT_ELECTION_TICKS);
  assert.notEqual(cluster.node("1").role, "leader");
});

Deno.test("a closed connection and a transfer do not wait for the end of a pause", () => {
  const killed = group();
  killed.untilPause();
  killed.seen.down = ["1"];
  for (const id of ["2", "3"]) killed.cluster.node(id).leaderLost("1");
  killed.cluster.tick();
  assert.equal(killed.cluster.node("2").role, "leader");

  const { cluster, untilPause } = group();
  untilPause();
  cluster.node("1").transferLeadership("3");
  cluster.settle();
  assert.equal(cluster.node("3").role, "leader");
});

Deno.test("whenever work interrupts the pauses, a healthy group keeps its leader", () => {
  const steps = fc.array(fc.tuple(fc.nat(80), fc.constantFrom(...Object.keys(WAKERS))));
  fc.assert(fc.property(steps, (plan) => {
    const { cluster, seen } = group();
    for (const [ticks, what] of plan) {
      cluster.tick(ticks);
      WAKERS[what]!(cluster);
      cluster.settle();
    }
    cluster.tick(40);
    assert.equal(seen.campaigns, 0);
    assert.equal(cluster.node("1").role, "leader");
  }));
});
