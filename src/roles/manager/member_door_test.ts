import assert from "node:assert/strict";
import { BatchEncoder } from "../../core/raft/message_codec.ts";
import { sendSnapshot } from "../../adapters/rpc/raft_snapshot_stream.ts";
import { realClock } from "../../adapters/host/real_clock.ts";
import { eventually } from "../../adapters/rpc/test_support.ts";
import { encodeConfChange } from "../../core/raft/conf_change.ts";
import type { Append } from "../../core/raft/message.ts";
import type { RpcStream } from "../../model/calls/rpc.ts";
import { MAX_VOUCHED, MemberDoor, type MemberDoorOptions } from "./member_door.ts";
import { type RealManager, RealManagers } from "@/tests/support/real_managers.ts";
import { needing } from "@/tests/support/needs.ts";

const withOpenssl = needing("openssl");

const FORGED_TERM = 99;
/**
 * The log index at which a peer claims to have joined. It is far beyond the end of any log in these
 * tests.
 */
const CLAIM = 1e12;

/**
 * Builds the append message that node `from` would send to take over `victim`. The message claims
 * that `from` is the leader, and adds `from` as a voter.
 */
function forged(from: string, victim: RealManager): Append {
  const { lastIndex, commit, term } = victim.manager.runner.node.status();
  const data = encodeConfChange({ type: "add-voter", id: from });
  return {
    type: "append",
    from,
    to: victim.id,
    term: FORGED_TERM,
    prevIndex: lastIndex,
    prevTerm: term,
    entries: [{ index: lastIndex + 1, term: FORGED_TERM, type: "conf", data }],
    commit: commit + 1,
    expect: 0,
  };
}

/** Reads a stream until it ends, and returns how it ended. */
async function ending(stream: RpcStream): Promise<string> {
  try {
    for await (const _ of stream) { /* The victim's hello and answers. */ }
    return "it ended";
  } catch (error) {
    return String(error);
  }
}

/**
 * Connects to `victim` with the certificate of node `as`, and sends forged messages. `victim` must
 * refuse them, and keep its term, leader, members and data.
 */
async function attack(managers: RealManagers, victim: RealManager, as: string): Promise<void> {
  const caller = await managers.dial(victim.id, as);
  const { runner, store } = victim.manager;
  const before = store.capture();
  for (const joinedIndex of [0, runner.applied, CLAIM, Number.MAX_SAFE_INTEGER]) {
    const hello = { joinedIndex, starts: 1, name: `attack${joinedIndex}` };
    const stream = caller.open("raft.messages", { hello });
    const said = ending(stream);
    const batch = new BatchEncoder(as, victim.id);
    batch.add(forged(as, victim));
    await stream.send(batch.take()).catch(() => {});
    const conf = { voters: [as], learners: [] };
    const meta = { index: runner.applied + 100, term: FORGED_TERM, conf };
    const snapshot = { meta, data: new Uint8Array(100) };
    const message = { type: "snapshot", from: as, to: victim.id, term: FORGED_TERM } as const;
    await assert.rejects(
      sendSnapshot(caller, { ...message, snapshot }, realClock),
      /forbidden|let in/,
    );
    const { term, leader, conf: now } = runner.node.status();
    assert.ok(term < FORGED_TERM, `it follows a forged term, with ${joinedIndex}`);
    assert.notEqual(leader, as);
    assert.ok(!now.voters.includes(as), "a foreign membership");
    assert.match(await said, new RegExp(`node ${as} .*member of the consensus group|removed`));
  }
  assert.deepEqual(store.capture().index, before.index);
  caller.close();
}

withOpenssl.test("a demoted manager with its old certificate is refused by every member", async () => {
  await using managers = await RealManagers.prepare(["m1"], { workers: ["old"] });
  const one = await managers.start("m1");
  await eventually("it leads", () => one.manager.runner.leading);
  // `stranger` was never a member. Such a node can still have a valid certificate, if the cluster
  // was re-created from an old log.
  for (const as of ["old", "stranger"]) await attack(managers, one, as);
  assert.ok(one.manager.runner.leading);
});

withOpenssl.test("leaders and followers of a larger group refuse a demoted manager, also under an unknown id", async () => {
  const ids = ["m1", "m2", "m3"];
  await using managers = await RealManagers.prepare(ids, { workers: ["old"] });
  const all = await Promise.all(ids.map((id) => managers.start(id)));
  await eventually("one leads", () => all.some(({ manager }) => manager.runner.leading), 60_000);
  await eventually("all follow", () => all.every(({ manager }) => manager.runner.leader !== ""));
  for (const victim of all) {
    for (const as of ["old", "stranger"]) await attack(managers, victim, as);
  }
});

withOpenssl.test("a member that was away accepts a leader that was added in the meantime, and so does a new member", async () => {
  await using managers = await RealManagers.prepare(["m1", "m2", "m3"]);
  const running = [await managers.start("m1"), await managers.start("m2")];
  const leader = () => running.find(({ manager }) => manager.runner.leading)?.manager;
  await eventually("one leads", () => leader() !== undefined, 60_000);
  const add = async (id: string) => {
    await managers.listen(id);
    const node = {
      ...leader()!.store.get("node", "m1")!,
      ID: id,
      ManagerAddr: managers.address(id),
    };
    await leader()!.write(({ tx }) => tx.create("node", node));
    const knownManagers = leader()!.members();
    const joinedIndex = await leader()!.runner.proposeConfChange({ type: "add-learner", id });
    return { knownManagers, joinedIndex };
  };
  const fourth = await managers.start("m4", await add("m4"));
  await eventually(
    "it is a voter",
    () => running.every(({ manager }) => manager.confState().voters.includes("m4")),
    60_000,
  );
  await eventually("it leads", () => {
    leader()?.runner.transferLeadership("m4");
    return fourth.manager.runner.leading;
  }, 60_000);
  running.push(fourth);

  const away = await managers.start("m3");
  await eventually("it follows", () => away.manager.runner.leader === "m4", 60_000);
  await eventually("it knows", () => away.manager.confState().voters.includes("m4"), 60_000);

  // The new member m5 must catch up from the leader m4, even though m4 is missing from m5's list of
  // known managers.
  const joined = await add("m5");
  const knownManagers = joined.knownManagers.filter(({ nodeId }) => nodeId !== "m4");
  const fifth = await managers.start("m5", { ...joined, knownManagers });
  await eventually("it catches up", () => fifth.manager.confState().voters.includes("m5"), 60_000);
});

withOpenssl.test("a new member accepts only the members that the leader named", async () => {
  await using managers = await RealManagers.prepare(["m1"], { workers: ["old"] });
  await managers.listen("m2");
  const knownManagers = [{ nodeId: "m1", addr: managers.address("m1") }];
  const fresh = await managers.start("m2", { joinedIndex: 1_000, knownManagers });
  for (const as of ["old", "stranger"]) await attack(managers, fresh, as);
});

Deno.test("beyond the limit of confirmed peers the oldest is forgotten, and checked again", async () => {
  let asked = 0;
  const strangers = Array.from({ length: MAX_VOUCHED + 1 }, (_, i) => `s${i}`);
  const members = strangers.map((nodeId) => ({ nodeId }));
  const caller = {
    call: () => Promise.resolve({ members, index: 10 }),
    close: () => asked++,
  };
  const door = new MemberDoor({
    nodeId: "own",
    membership: { includes: () => false, peers: () => [{ nodeId: "m", addr: "m:2377" }] },
    dialer: { connect: () => Promise.resolve(caller) },
    applied: () => 1,
    joinedIndex: 1,
  } as unknown as MemberDoorOptions);
  const newest = strangers.at(-1)!;
  for (const id of strangers) await door.enquire(id, 5);
  assert.equal(asked, strangers.length);
  door.assertMember(newest);
  assert.throws(() => door.assertMember(strangers[0]!), /node s0 is no member/);
  await door.enquire(newest, 5);
  assert.equal(asked, strangers.length);
  await door.enquire(strangers[0]!, 5);
  door.assertMember(strangers[0]!);
});
