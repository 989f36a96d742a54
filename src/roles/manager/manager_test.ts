import assert from "node:assert/strict";
import { decodeError, encodeError } from "../../adapters/rpc/wire_error.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { memoryRaftLog } from "@/tests/support/memory_raft_log.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import type { Message } from "../../core/raft/message.ts";
import type { RpcCaller } from "../../model/calls/rpc.ts";
import { Manager, type ManagerOptions } from "./manager.ts";
import type { RaftInbox } from "./manager_parts.ts";
import { FEATURES } from "../../wiring/features.ts";
import { setFormats } from "@/tests/support/formats.ts";
import { FORMAT } from "../../model/upgrade/format.ts";

/**
 * Managers `m1` to `mN` in one process and on one clock. Messages from and to managers in `away`
 * are lost.
 */
class Managers {
  readonly clock = new ManualClock();
  readonly all = new Map<string, Manager>();
  readonly away = new Set<string>();
  /** Members that hang: they are also in `away`, but their connections stay open. */
  readonly hung = new Set<string>();
  /** Members that receive messages, but whose own are lost. */
  readonly mute = new Set<string>();
  /** Message types that are dropped, whichever managers they travel between. */
  readonly lost = new Set<Message["type"]>();
  readonly #inboxes = new Map<string, RaftInbox>();

  static async start(count: number, prepare?: (cluster: TestCluster) => void): Promise<Managers> {
    const self = new Managers();
    const ids = Array.from({ length: count }, (_, i) => `m${i + 1}`);
    const cluster = new TestCluster();
    for (const id of ids) {
      cluster.addNode(id, {
        Role: "manager",
        Spec: { Labels: {}, Role: "manager", Availability: "active" },
        ManagerAddr: `${id}:2377`,
      });
    }
    prepare?.(cluster);
    for (const [i, id] of ids.entries()) {
      const log = await memoryRaftLog(cluster, { voters: ids, learners: [] });
      self.all.set(id, new Manager(self.#options(id, log, i)));
    }
    for (const manager of self.all.values()) manager.start();
    return self;
  }

  #options(nodeId: string, log: ManagerOptions["log"], seed: number): ManagerOptions {
    return {
      nodeId,
      addr: `${nodeId}:2377`,
      log,
      openTransport: (inbox) => {
        this.#inboxes.set(nodeId, inbox);
        return {
          send: (messages) => queueMicrotask(() => messages.forEach((m) => this.#deliver(m))),
          setPeers: () => {},
          connected: (id) => !this.away.has(id) || this.hung.has(id),
          close: () => {},
        };
      },
      dialer: { connect: (address) => Promise.resolve(this.#caller(nodeId, address)) },
      trust: {} as ManagerOptions["trust"],
      external: {} as ManagerOptions["external"],
      clock: this.clock,
      random: new SeededRandom(seed + 1),
      logger: silentLogger,
      defer: (fn) => queueMicrotask(fn),
      knownManagers: [],
      joinedIndex: 0,
      tickMs: 100,
      startLeaderWork: () => ({}) as never,
      features: FEATURES,
      onBlocked: () => {},
      onFailure: (error) => assert.fail(String(error)),
      onRemoved: () => {},
    };
  }

  #deliver(message: Message): void {
    if (this.away.has(message.from) || this.away.has(message.to)) return;
    if (this.lost.has(message.type) || this.mute.has(message.from)) return;
    this.#inboxes.get(message.to)?.receive(message);
  }

  /**
   * Passes calls to the manager at `address`. A call from or to a manager in `away` gets no answer.
   */
  #caller(from: string, address: string): RpcCaller {
    const to = address.split(":")[0]!;
    const closed = new AbortController();
    return {
      closed: closed.signal,
      close: () => closed.abort(new Error("closed")),
      call: (
        route: string,
        body: { method: "config.create"; args: never },
        { signal }: { signal?: AbortSignal } = {},
      ) => {
        if (!this.away.has(to) && !this.away.has(from)) {
          if (route === "raft.members") return Promise.resolve(this.all.get(to)!.ownView());
          return this.all.get(to)!.control.performHere(body.method, body.args)
            .catch((error) => Promise.reject(decodeError(encodeError(error))));
        }
        return new Promise((_, reject) => {
          for (const ended of [closed.signal, ...(signal ? [signal] : [])]) {
            ended.addEventListener("abort", () => reject(ended.reason));
          }
        });
      },
    } as unknown as RpcCaller;
  }

  /** The manager `id` tells the others its format, as it does when it connects. */
  greet(id: string, format: number): void {
    const run = { joinedIndex: 0, starts: 1, name: id };
    for (const [other, inbox] of this.#inboxes) {
      if (other !== id) inbox.admit(id, run, format);
    }
  }

  leader(): Manager {
    const leaders = [...this.all.values()].filter((manager) =>
      manager.runner.leading && !this.away.has(manager.nodeId)
    );
    assert.equal(leaders.length, 1, "no leader, or two");
    return leaders[0]!;
  }

  others(manager: Manager): Manager[] {
    return [...this.all.values()].filter((other) => other !== manager);
  }

  /** Advances the clock until `promise` settles. */
  async settled<T>(promise: Promise<T>): Promise<T> {
    let over = false;
    const watched = promise.finally(() => over = true);
    watched.catch(() => {});
    for (let i = 0; i < 400 && !over; i++) await this.clock.advance(50);
    assert.ok(over, "it never ended");
    return await watched;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const manager of this.all.values()) await manager.stop();
  }
}

const config = (Name: string) => ({ spec: { Name, Data: "eA==", Labels: {} } });

Deno.test("a leader that was replaced unnoticed refuses nothing based on its outdated state", async () => {
  await using managers = await Managers.start(3);
  await managers.clock.advance(4_000);
  const old = managers.leader();
  const { id } = await managers.settled(old.control.performHere("config.create", config("one")));
  await assert.rejects(managers.settled(old.control.performHere("config.create", config("one"))), {
    kind: "conflict",
  });
  // The others elect a new leader and remove the config "one" before the isolated leader notices.
  managers.away.add(old.nodeId);
  const [heir] = managers.others(old) as [Manager, Manager];
  for (const other of managers.others(old)) other.runner.peerClosed(old.nodeId);
  for (let i = 0; i < 20 && !managers.others(old).some((m) => m.runner.leading); i++) {
    await managers.clock.advance(50);
  }
  assert.ok(old.runner.leading, "it has noticed already");
  await managers.settled(managers.leader().control.performHere("config.remove", { id }));
  assert.equal(heir.store.get("config", id), undefined);
  assert.ok(old.runner.leading, "it has noticed already");
  await assert.rejects(managers.settled(old.control.performHere("config.create", config("one"))), {
    kind: "unavailable",
  });
});

Deno.test("without a majority the error names the silent managers, and only those", async () => {
  await using managers = await Managers.start(5);
  await managers.clock.advance(4_000);
  const leader = managers.leader();
  const [near, ...gone] = managers.others(leader) as [Manager, ...Manager[]];
  for (const { nodeId } of gone) managers.away.add(nodeId);
  // One of the lost managers hangs, so its connections stay open.
  managers.hung.add(gone[0]!.nodeId);
  await managers.clock.advance(8_000);
  for (const manager of [leader, near]) {
    const refused = managers.settled(manager.control.call("config.create", config("x")));
    await assert.rejects(refused, (error: Error) => {
      const named = /; check (.*)$/.exec(error.message)?.[1] ?? error.message;
      for (const { nodeId } of gone) assert.match(named, new RegExp(`\\b${nodeId}:2377`));
      for (const { nodeId } of [leader, near]) {
        assert.doesNotMatch(named, new RegExp(`\\b${nodeId}:2377`));
      }
      return true;
    });
    const seen = manager.members().filter(({ reachable }) => reachable);
    assert.deepEqual(seen.map(({ nodeId }) => nodeId), [leader.nodeId, near.nodeId].sort());
  }
});

Deno.test("a call to a leader that hangs fails as soon as there is a new leader", async () => {
  await using managers = await Managers.start(3);
  await managers.clock.advance(4_000);
  const old = managers.leader();
  const [asked] = managers.others(old) as [Manager, Manager];
  await managers.settled(asked.control.call("config.create", config("before")));
  managers.away.add(old.nodeId);
  managers.hung.add(old.nodeId);
  const started = managers.clock.monotonic();
  await assert.rejects(managers.settled(asked.control.call("config.create", config("x"))), {
    kind: "unavailable",
    message: /leader was replaced or lost .*fleet audit.*look before you try again/,
  });
  const waited = managers.clock.monotonic() - started;
  assert.ok(waited < 6_000, `${waited} ms`);
  await managers.settled(asked.control.call("config.create", config("after")));
});

Deno.test("only the current leader runs the leader's work", async () => {
  await using managers = await Managers.start(3);
  assert.deepEqual([...managers.all.values()].filter((m) => m.leaderWork), []);
  await managers.clock.advance(4_000);
  const old = managers.leader();
  const working = () => [...managers.all.values()].filter((m) => m.leaderWork);
  assert.deepEqual(working(), [old]);
  managers.away.add(old.nodeId);
  await managers.clock.advance(8_000);
  assert.deepEqual(working(), [managers.leader()]);
  assert.notEqual(managers.leader(), old);
});

Deno.test("a start and a long loss of the quorum are outages, and the loss of a leader is none", async () => {
  await using managers = await Managers.start(3);
  await managers.clock.advance(20_000);
  assert.equal(managers.leader().followsOutage, true);

  managers.away.add(managers.leader().nodeId);
  await managers.clock.advance(20_000);
  assert.equal(managers.leader().followsOutage, false);

  managers.away.add(managers.leader().nodeId);
  await managers.clock.advance(30_000);
  managers.away.clear();
  await managers.clock.advance(10_000);
  assert.equal(managers.leader().followsOutage, true);
});

Deno.test("a new leader whose followers store its first entry late begins its work then", async () => {
  await using managers = await Managers.start(3);
  managers.lost.add("append");
  await managers.clock.advance(10_000);
  const leader = managers.leader();
  const { term } = leader.runner.node;
  assert.equal(leader.leaderWork, undefined);
  const early = leader.control.performHere("config.create", config("early"));
  await assert.rejects(managers.settled(early), { kind: "unavailable" });
  managers.lost.clear();
  await managers.clock.advance(1_000);
  assert.ok(leader.leaderWork, "the leader's work has not begun");
  await managers.settled(leader.control.performHere("config.create", config("late")));
  assert.equal(leader.runner.node.term, term, "there was another election");
});

Deno.test("followers report the leader's view of the reachable members, also soon after a member died", async () => {
  for (const hangs of [false, true]) {
    await using managers = await Managers.start(3);
    await managers.clock.advance(4_000);
    const leader = managers.leader();
    const [follower, victim] = managers.others(leader) as [Manager, Manager];
    const reachable = async (manager: Manager) => {
      const { members } = await managers.settled(manager.groupView());
      return members.filter((member) => member.reachable).map(({ nodeId }) => nodeId).sort();
    };
    const all = [...managers.all.keys()].sort();
    for (const manager of managers.all.values()) assert.deepEqual(await reachable(manager), all);
    managers.away.add(victim.nodeId);
    // The victim's connections stay open, as when its machine vanishes or its process hangs.
    if (hangs) managers.hung.add(victim.nodeId);
    await managers.clock.advance(2_000);
    const left = [leader.nodeId, follower.nodeId].sort();
    for (const manager of [leader, follower]) assert.deepEqual(await reachable(manager), left);

    // The leader dies, too. Wait for longer than an election takes. The remaining manager must then
    // answer at once, and report only itself as reachable.
    managers.away.add(leader.nodeId);
    await managers.clock.advance(6_000);
    const asked = managers.clock.monotonic();
    assert.deepEqual(await reachable(follower), [follower.nodeId]);
    assert.ok(managers.clock.monotonic() - asked < 1_000, "it waited although nobody leads");
  }
});

Deno.test("while the lead changes, a question about the group is answered by the next leader", async () => {
  await using managers = await Managers.start(3);
  await managers.clock.advance(4_000);
  const old = managers.leader();
  const [asked, other] = managers.others(old) as [Manager, Manager];
  await managers.settled(asked.groupView());
  managers.away.add(old.nodeId);
  managers.hung.add(old.nodeId);
  for (const manager of [asked, other]) manager.runner.peerClosed(old.nodeId);
  const { leading, members } = await managers.settled(asked.groupView());
  assert.ok(leading);
  assert.notEqual(members.find(({ leader }) => leader)?.nodeId, old.nodeId);
  assert.ok(members.find(({ nodeId }) => nodeId === other.nodeId)!.reachable);
});

Deno.test("a write without a quorum is refused with the names of the missing managers and the fix", async () => {
  await using managers = await Managers.start(3);
  await managers.clock.advance(4_000);
  const [last, ...gone] = [...managers.all.values()] as [Manager, Manager, Manager];
  for (const { nodeId } of gone) managers.away.add(nodeId);
  await managers.clock.advance(30_000);
  const write = last.onLeader("control", {}, () => Promise.resolve(null));
  await assert.rejects(managers.settled(write), {
    kind: "unavailable",
    message: /quorum is lost until .*; check .*"fleet recover" says what to do/,
  });
});

Deno.test("a write that reaches a leader after it has stepped down goes to the next leader", async () => {
  await using managers = await Managers.start(2);
  await managers.clock.advance(4_000);
  const old = managers.leader();
  const [follower] = managers.others(old) as [Manager];
  // The leader hears nothing, as when its follower is busy for a second.
  managers.mute.add(follower.nodeId);
  for (let i = 0; i < 100 && old.runner.leading; i++) await managers.clock.advance(50);
  managers.mute.clear();
  assert.deepEqual([old.runner.leading, follower.leader().nodeId], [false, old.nodeId]);
  const { id } = await managers.settled(follower.control.call("config.create", config("one")));
  assert.deepEqual([...managers.leader().store.all("config")].map(({ ID }) => ID), [id]);
});

Deno.test("while the managers differ, each refuses new work, and a demotion passes", async () => {
  const formats = { cluster: FORMAT - 1, m1: FORMAT, m2: FORMAT, m3: FORMAT - 1 };
  await using managers = await Managers.start(3, (cluster) => setFormats(cluster, formats));
  await managers.clock.advance(4_000);
  const leader = managers.leader();
  // The refusal of a follower needs no leader, because an older leader has no gate.
  managers.away.add(managers.others(leader)[0]!.nodeId);
  for (const { control } of managers.all.values()) {
    const call = control.call("config.create", config("one"));
    await assert.rejects(managers.settled(call), /manager m3 .* too old for new work/);
  }
  const { Spec, Version } = leader.store.get("node", "m3")!;
  const demotion = { id: "m3", version: Version.Index, spec: { ...Spec, Role: "worker" } } as const;
  managers.away.clear();
  await managers.clock.advance(2_000);
  await managers.settled(leader.control.call("node.update", demotion));
});

Deno.test("a manager that has missed the upgrade gets the log only after its own", async () => {
  const formats = { cluster: FORMAT, m1: FORMAT, m2: FORMAT, m3: FORMAT - 1 };
  await using managers = await Managers.start(3, (cluster) => setFormats(cluster, formats));
  await managers.clock.advance(6_000);
  const leader = managers.leader();
  const { id } = await managers.settled(leader.control.call("config.create", config("one")));
  const hasConfig = () => managers.all.get("m3")!.store.get("config", id) !== undefined;
  await managers.clock.advance(4_000);
  assert.equal(hasConfig(), false);
  assert.equal(leader.members().find(({ nodeId }) => nodeId === "m3")!.reachable, false);
  managers.greet("m3", FORMAT);
  await managers.clock.advance(4_000);
  assert.equal(hasConfig(), true);
});
