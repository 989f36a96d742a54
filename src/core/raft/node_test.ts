import { DEFAULT_ELECTION_TICKS } from "./config.ts";
import assert from "node:assert/strict";
import { TestCluster } from "./test_cluster.ts";

const three = () => new TestCluster(["1", "2", "3"]);
/** `pause_test.ts` has the timing of a group that pauses. */
const withoutPauses = () => new TestCluster(["1", "2", "3"], { idleHeartbeats: Infinity });
const bytes = (n: number) => new Uint8Array(n);

Deno.test("a single voter elects itself and commits once persisted", () => {
  const cluster = new TestCluster(["1"]);
  const { node } = cluster.member("1");
  node.campaign();
  assert.equal(node.status().role, "candidate", "its own vote is not on disk yet");
  cluster.settle();
  assert.equal(node.status().role, "leader");
  const { index } = node.propose(bytes(1));
  const ready = node.ready();
  assert.equal(ready.mustSync, true);
  assert.deepEqual(ready.committed, [], "what is not on disk is not committed");
  cluster.member("1").persist(ready);
  node.advance();
  assert.equal(node.status().commit, index);
});

Deno.test("three members elect a leader, replicate, and apply the same entries", () => {
  const cluster = three();
  cluster.elect("2");
  cluster.propose("2", "x");
  cluster.propose("2", "y");
  cluster.tick();
  for (const id of ["1", "2", "3"]) assert.deepEqual(cluster.texts(id), ["x", "y"]);
  assert.equal(cluster.node("3").status().leader, "2");
});

Deno.test("only a member that has not answered for an election timeout counts as silent", () => {
  const cluster = withoutPauses();
  cluster.elect("1");
  const electionTicks = DEFAULT_ELECTION_TICKS;
  const heard = () => cluster.node("1").status().peers.map(({ recentActive }) => recentActive);
  for (let i = 0; i < 3 * electionTicks; i++) {
    cluster.node("1").tick();
    assert.deepEqual(heard().slice(1), [true, true], `tick ${i}`);
    cluster.settle();
  }
  cluster.member("3").down = true;
  for (let i = 0; i < electionTicks + 1; i++) {
    cluster.node("1").tick();
    cluster.settle();
  }
  assert.deepEqual(heard().slice(1), [true, false]);
});

Deno.test("a new leader counts only members that have answered it as present", () => {
  const cluster = three();
  cluster.elect("1");
  cluster.member("1").down = true;
  const leader = () => ["2", "3"].find((id) => cluster.node(id).status().role === "leader");
  for (let i = 0; i < 100 && leader() === undefined; i++) cluster.tick(1);
  const peers = () => cluster.node(leader()!).status().peers;
  const heard = () => peers().filter(({ recentActive }) => recentActive).map(({ id }) => id).sort();
  assert.deepEqual(heard(), ["2", "3"]);
  cluster.member("1").down = false;
  cluster.tick(3);
  assert.deepEqual(heard(), ["1", "2", "3"]);
});

Deno.test("timeouts alone elect a leader, and a new one after it dies", () => {
  const cluster = three();
  cluster.tick(40);
  const leader = (except = "") =>
    [...cluster.members].find(([id, m]) => id !== except && m.node.status().role === "leader")?.[0];
  const first = leader();
  assert.ok(first);
  cluster.member(first).down = true;
  cluster.tick(60);
  assert.ok(leader(first));
});

Deno.test("proposals between two Readies share one append", () => {
  const cluster = three();
  cluster.elect("1");
  for (let i = 0; i < 10; i++) cluster.node("1").propose(bytes(10));
  const ready = cluster.pump("1");
  const appends = ready.messagesEarly.filter((m) => m.type === "append");
  assert.equal(appends.length, 2);
  assert.ok(appends.every((m) => m.type === "append" && m.entries.length === 10));
});

Deno.test("appends are pipelined up to the window", () => {
  const cluster = new TestCluster(["1", "2"], { maxInflightMessages: 3, maxMessageBytes: 100 });
  cluster.elect("1");
  let sent = 0;
  for (let i = 0; i < 8; i++) {
    cluster.node("1").propose(bytes(90));
    sent += cluster.pump("1").messagesEarly.length;
  }
  assert.equal(sent, 3);
  cluster.settle();
  assert.equal(cluster.node("2").status().lastIndex, cluster.node("1").status().lastIndex);
});

Deno.test("a leader refuses proposals beyond its limit until some are committed", () => {
  const cluster = new TestCluster(["1", "2", "3"], { maxUncommittedBytes: 1000 });
  cluster.elect("1");
  const { node } = cluster.member("1");
  node.propose(bytes(5000));
  assert.throws(() => node.propose(bytes(10)), { kind: "unavailable" });
  cluster.settle();
  assert.equal(node.status().uncommittedBytes, 0);
  node.propose(bytes(10));
});

Deno.test("a follower refuses proposals and names the leader", () => {
  const cluster = three();
  assert.throws(() => cluster.node("1").propose(bytes(1)), /no manager leads/);
  cluster.elect("2");
  assert.throws(() => cluster.node("1").propose(bytes(1)), /2 does/);
});

Deno.test("a follower that is far behind gets a snapshot, then entries", () => {
  const cluster = three();
  cluster.elect("1");
  cluster.isolate("3");
  for (let i = 0; i < 20; i++) cluster.propose("1", `e${i}`);
  cluster.member("1").compact(3);
  cluster.propose("1", "after");
  cluster.heal();
  let snapshots = 0;
  cluster.drop = (m) => m.type === "snapshot" && snapshots++ > 0;
  cluster.tick(3);
  assert.equal(snapshots, 1);
  assert.deepEqual(cluster.texts("3"), cluster.texts("1"));
  assert.equal(cluster.node("1").status().peers[2]?.state, "replicate");
});

Deno.test("a lost snapshot is sent again", () => {
  const cluster = three();
  cluster.elect("1");
  cluster.isolate("3");
  for (let i = 0; i < 20; i++) cluster.propose("1", `e${i}`);
  cluster.member("1").compact();
  cluster.drop = (m) => m.type === "snapshot";
  cluster.tick(3);
  cluster.heal();
  cluster.node("1").reportSnapshot("3", false);
  cluster.tick(3);
  assert.deepEqual(cluster.texts("3"), cluster.texts("1"));
});

Deno.test("a restarted member applies its whole log again", () => {
  const cluster = three();
  cluster.elect("1");
  for (let i = 0; i < 5; i++) cluster.propose("1", `e${i}`);
  cluster.tick();
  cluster.member("2").restart();
  cluster.tick(2);
  assert.deepEqual(cluster.texts("2"), cluster.texts("1"));
  assert.deepEqual(cluster.member("2").conf.voters, ["1", "2", "3"]);
});

Deno.test("a closed connection leads to an election within a few ticks, without a split vote", () => {
  for (let seed = 0; seed < 5; seed++) {
    const cluster = new TestCluster(["1", "2", "3", "4", "5"]);
    cluster.elect("1");
    cluster.tick(seed);
    cluster.member("1").down = true;
    for (const id of ["2", "3", "4", "5"]) cluster.node(id).leaderLost("1");
    cluster.tick(1);
    assert.equal(cluster.node("2").status().role, "leader");
    assert.equal(cluster.node("5").status().leader, "2");
  }
});

Deno.test("a closed connection to a living leader changes nothing", () => {
  const cluster = three();
  cluster.elect("1");
  const { term } = cluster.node("1").status();
  cluster.node("2").leaderLost();
  cluster.tick(5);
  assert.equal(cluster.node("1").status().role, "leader");
  assert.equal(cluster.node("2").status().leader, "1");
  assert.equal(cluster.node("2").status().term, term);
});

Deno.test("a leader that outlives a closed connection gets a whole election timeout again", () => {
  const cluster = three();
  cluster.elect("1");
  cluster.node("3").leaderLost();
  for (const text of ["a", "b", "c"]) {
    cluster.propose("1", text);
    cluster.tick();
  }
  cluster.isolate("1");
  cluster.tick(8);
  assert.equal(cluster.node("3").leader, "1");
});

Deno.test("after a closed connection, a dead leader's last messages do not delay the campaign", () => {
  const cluster = three();
  cluster.elect("1");
  cluster.node("3").leaderLost();
  for (const text of ["a", "b"]) cluster.propose("1", text);
  cluster.member("1").down = true;
  cluster.tick(3);
  assert.equal(cluster.node("3").role, "pre-candidate");
});

Deno.test("a learner is added, catches up and is promoted, then the leader is removed", () => {
  const cluster = new TestCluster(["1"]);
  cluster.elect("1");
  cluster.propose("1", "before");
  cluster.add("2");
  cluster.node("1").proposeConfChange({ type: "add-learner", id: "2" });
  cluster.settle();
  assert.deepEqual(cluster.texts("2"), ["before"]);
  assert.equal(cluster.node("1").status().peers[1]?.learner, true);
  cluster.node("1").proposeConfChange({ type: "promote", id: "2" });
  cluster.settle();
  assert.deepEqual(cluster.member("2").conf.voters, ["1", "2"]);
  cluster.node("1").proposeConfChange({ type: "remove", id: "1" });
  cluster.settle();
  assert.deepEqual(cluster.member("2").conf.voters, ["2"]);
  assert.equal(cluster.node("2").status().role, "leader", "the heir was asked at once");
  assert.equal(cluster.node("1").status().role, "follower");
});

Deno.test("the last member learns from a removed member with a longer log that the removal is committed", () => {
  const cluster = new TestCluster(["1", "2"]);
  cluster.elect("1");
  cluster.node("1").proposeConfChange({ type: "remove", id: "1" });
  cluster.pumpAll();
  for (const m of cluster.queue.splice(0)) cluster.deliver(m);
  cluster.pump("2");
  // Both logs contain the entry that removes member 1, but only member 1 knows that the entry is
  // committed. Give member 1 the longer log: append another entry, which never reaches member 2.
  cluster.node("1").propose(bytes(1));
  cluster.drop = (m) => m.from === "1";
  cluster.settle();
  assert.deepEqual(cluster.member("1").conf.voters, ["2"]);
  assert.deepEqual(cluster.member("2").conf.voters, ["1", "2"]);
  cluster.heal();
  cluster.member("1").restart();
  cluster.node("2").leaderLost();
  cluster.tick(40);
  assert.equal(cluster.node("2").status().role, "leader");
  assert.deepEqual(cluster.member("2").conf.voters, ["2"]);
});

Deno.test("impossible membership changes are refused with the reason", () => {
  const cluster = three();
  cluster.elect("1");
  const { node } = cluster.member("1");
  assert.throws(() => node.proposeConfChange({ type: "add-learner", id: "2" }), /member already/);
  assert.throws(() => node.proposeConfChange({ type: "promote", id: "9" }), /no member/);
  assert.throws(() => node.proposeConfChange({ type: "remove", id: "9" }), /no member/);
  assert.throws(() => node.proposeConfChange({ type: "add-voter", id: "4" }), { kind: "invalid" });
  node.proposeConfChange({ type: "add-learner", id: "4" });
  assert.throws(
    () => node.proposeConfChange({ type: "remove", id: "3" }),
    /another change .* under way/,
  );
  cluster.settle();
  assert.throws(() => node.proposeConfChange({ type: "promote", id: "4" }), /caught up/);
  const alone = new TestCluster(["1"]);
  alone.elect("1");
  assert.throws(
    () => alone.node("1").proposeConfChange({ type: "remove", id: "1" }),
    /last voter/,
  );
});

Deno.test("a member restored from an old disk image detects that before it votes", () => {
  const cluster = three();
  cluster.elect("1");
  for (let i = 0; i < 10; i++) cluster.propose("1", `e${i}`);
  cluster.tick(2);
  // The leader goes down. Member 2 still knows from the leader's heartbeats how much of the log
  // member 3 had persisted.
  cluster.member("1").down = true;
  cluster.member("3").forget(["1", "2", "3"]);
  cluster.tick(60);
  const { regressed, vote, role } = cluster.node("3").status();
  assert.equal(regressed?.from, "2");
  assert.equal(regressed?.lastIndex, 3);
  assert.equal(vote, "");
  assert.equal(role, "follower");
  assert.notEqual(cluster.node("2").status().role, "leader", "nobody may lead on its word");
});

Deno.test("the leader notices that a follower lost its data and does not count it", () => {
  const cluster = new TestCluster(["1", "2"]);
  cluster.elect("1");
  cluster.propose("1", "x");
  cluster.tick(2);
  const two = cluster.member("2");
  two.forget([]);
  cluster.tick(2);
  assert.equal(cluster.node("1").status().peers[1]?.regressed, true);
  assert.ok(two.node.status().regressed);
  cluster.tick(30);
  assert.notEqual(cluster.node("1").status().role, "leader", "the quorum is gone");
});

Deno.test("a member that joined again is not mistaken for one that lost its data", () => {
  const cluster = new TestCluster(["1", "2"]);
  cluster.elect("1");
  cluster.propose("1", "x");
  cluster.tick(2);
  const two = cluster.member("2");
  two.forget([]);
  two.restart({ joinedIndex: 1000 });
  two.node.step({
    type: "pre-vote",
    from: "1",
    to: "2",
    term: 9,
    lastIndex: 9,
    lastTerm: 9,
    force: false,
    expect: 4,
  });
  assert.equal(two.node.status().regressed, undefined);
  const [reply] = two.node.ready().messages;
  assert.ok(
    reply?.type === "pre-vote-reply" && reply.reject,
    "it may have voted in its earlier life",
  );
});

Deno.test("a former single voter that joined again does not become leader by its old membership", () => {
  const cluster = new TestCluster(["1"]);
  const one = cluster.member("1");
  one.restart({ joinedIndex: 9 });
  cluster.settle();
  assert.deepEqual(one.conf.voters, ["1"], "so its log says so far");
  one.node.campaign();
  cluster.tick(50);
  assert.equal(one.node.status().role, "follower");
});

Deno.test("one heartbeat round confirms any number of reads", () => {
  const cluster = three();
  cluster.elect("1");
  for (let i = 0; i < 50; i++) cluster.node("1").readIndex(`r${i}`);
  const ready = cluster.pump("1");
  assert.equal(ready.messagesEarly.filter((m) => m.type === "heartbeat").length, 2);
  assert.deepEqual(ready.readStates, []);
  cluster.settle();
  assert.equal(cluster.member("1").readStates.length, 50);
});

Deno.test("messages between ready and advance can truncate entries that are being written", () => {
  const cluster = three();
  cluster.elect("1");
  cluster.isolate("1");
  cluster.node("1").propose(bytes(1));
  cluster.node("1").propose(bytes(2));
  const member = cluster.member("1");
  const ready = member.node.ready();
  member.down = true;
  cluster.node("3").leaderLost();
  cluster.elect("2");
  member.down = false;
  cluster.propose("2", "wins");
  cluster.heal();
  // The new leader's entry arrives while the old entries are still being written.
  cluster.node("2").tick();
  const { lastIndex, term } = cluster.node("2").status();
  const log = cluster.member("2").storage;
  member.node.step({
    type: "append",
    from: "2",
    to: "1",
    term,
    prevIndex: lastIndex - 2,
    prevTerm: log.term(lastIndex - 2)!,
    entries: log.entries(lastIndex - 1, lastIndex + 1, 1e9),
    commit: lastIndex,
    expect: 0,
  });
  member.persist(ready);
  member.apply(ready);
  member.node.advance();
  cluster.tick(3);
  assert.deepEqual(cluster.texts("1"), ["wins"]);
  assert.equal(member.storage.lastIndex(), lastIndex);
});

/** Advances by `ticks` ticks and counts the heartbeat rounds that member 1 sends. */
function heartbeats(cluster: TestCluster, ticks: number): number {
  let count = 0;
  for (let i = 0; i < ticks; i++) {
    cluster.node("1").tick();
    if (!cluster.node("1").hasReady()) continue;
    count += cluster.pump("1").messagesEarly.filter((m) => m.type === "heartbeat").length / 2;
    cluster.settle();
  }
  return count;
}

Deno.test("heartbeats are rare while all members have everything, and frequent otherwise", () => {
  const cluster = withoutPauses();
  cluster.elect("1");
  heartbeats(cluster, 3);
  assert.equal(heartbeats(cluster, 3 * DEFAULT_ELECTION_TICKS), 10);
  cluster.isolate("3");
  cluster.propose("1", "x");
  assert.equal(heartbeats(cluster, 5), 5, "member 3 lacks an entry");
  cluster.heal();
  heartbeats(cluster, 3);
  assert.equal(heartbeats(cluster, 9), 3);
});

Deno.test("a read does not wait for the next heartbeat, and its round is repeated soon", () => {
  const cluster = three();
  cluster.elect("1");
  heartbeats(cluster, 6);
  cluster.node("1").readIndex("a");
  cluster.settle();
  assert.deepEqual(cluster.member("1").readStates.map(({ context }) => context), ["a"]);
  cluster.isolate("1");
  cluster.node("1").readIndex("b");
  cluster.settle();
  cluster.heal();
  cluster.tick();
  assert.deepEqual(cluster.member("1").readStates.map(({ context }) => context), ["a", "b"]);
});

Deno.test("ticks that are given together have the effect of single ones", () => {
  const cluster = three();
  cluster.elect("1");
  heartbeats(cluster, 6);
  for (let round = 0; round < 10; round++) {
    for (const { node } of cluster.members.values()) {
      const idle = node.idleTicks();
      assert.ok(idle >= 1);
      for (let i = 1; i < idle; i++) {
        node.tick();
        assert.ok(!node.hasReady(), `tick ${i} of ${idle} has an effect`);
      }
      node.tick();
    }
    cluster.settle();
  }
  assert.equal(new TestCluster(["1"]).node("1").idleTicks() > 1, true);
});

Deno.test("periods can be changed while a member runs; invalid ones assert", () => {
  const cluster = three();
  cluster.elect("1");
  const { node } = cluster.member("1");
  heartbeats(cluster, 3);
  node.setTiming(5, 10);
  assert.equal(heartbeats(cluster, 10), 2);
  node.setTiming(1, 60);
  assert.equal(heartbeats(cluster, 60), 3);
  assert.throws(() => node.setTiming(4, 4), /elections must wait longer/);
});

Deno.test("the entries for a follower that does not answer yet gather, and share one append", () => {
  const cluster = new TestCluster(["1", "2"]);
  cluster.elect("1");
  for (let i = 0; i < 10; i++) {
    cluster.node("1").propose(bytes(10));
    cluster.pump("1");
  }
  assert.equal(cluster.node("1").status().peers.find(({ id }) => id === "2")?.inflight, 2);
  cluster.settle();
  assert.equal(cluster.node("2").status().commit, cluster.node("1").status().lastIndex);
});
