/** The real routes, list of problems and leader's loop, in virtual time. */
import assert from "node:assert/strict";
import { Group } from "@/src/base/group.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Message, Refusal } from "@/src/features/notifications/core/message.ts";
import { findCauses } from "@/src/features/notifications/core/causes.ts";
import { Notifier, type Send } from "@/src/features/notifications/notifier.leader.ts";
import { LeaderWatch } from "@/src/features/notifications/leader_watch.node.ts";
import type { TableName } from "@/src/model/objects.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { ago, node, NOW, service, storeWith, task } from "../../support/problem_state.ts";
import { world } from "../access/accounts_world.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

const MINUTE = 60_000;
const URL = "http://127.0.0.1/secret";

async function cluster(...kinds: string[]) {
  const made = await world();
  const { store, root } = made;
  const clock = new ManualClock(NOW);
  const tries: (Message & { name: string })[] = [];
  const refusals = new Map<string, Refusal>();
  const disk = { isFull: false };
  const send: Send = async ({ Name }, message) => {
    tries.push({ ...message, name: Name });
    return refusals.get(Name);
  };
  const apply = (run: (tx: Transaction) => unknown) => {
    const tx = new Transaction(store, clock.now());
    run(tx);
    store.apply(store.index + 1, tx.changes());
  };
  const write: typeof apply = async (run) => disk.isFull ? assert.fail("full") : apply(run);
  let group = new Group();
  const newLeader = async () => {
    await group.stop();
    group = new Group();
    const managers = () => ({
      managers: [{ nodeId: "1", addr: "", reachable: true, voter: true }],
    });
    const [writer, logger] = [{ write } as never, { log() {} } as never];
    const ask = () => Promise.reject(new Error("no answer"));
    new Notifier({ group, store, clock, send, managers, nodeId: "1", writer, logger, ask }).start();
  };
  const set = (table: TableName, id: string, fields: object) =>
    apply((tx) => tx.update(table, { ...tx.get(table, id)!, ...fields }));
  /** The attempts within the next `ms`. */
  const within = async (ms: number) => (await clock.advance(ms), tries.splice(0));
  const titles = async (ms: number) => (await within(ms)).map(({ title }) => title);
  storeWith({ node: [node("1"), node("2")] }, store);
  await newLeader();
  assert.equal(clock.timers, 0);
  for (const Kind of kinds) await root("POST", "/fleet/channels", { Name: Kind, Kind, URL });
  assert.deepEqual(await titles(0), kinds.map(() => "fleet: Test message"));
  const setNode = (State: string) => set("node", "2", { Status: { State } });
  return { ...made, clock, send, refusals, disk, newLeader, set, setNode, within, titles };
}

const LOST = "h2: Machine does not answer";

const DATA_WAIT = { Kind: "data-node-down", Problem: "waits for volume db on h2", Node: "h2" };

Deno.test("a dead node with 40 tasks is one message, also under a new leader, and one at its end", async () => {
  const c = await cluster("ntfy");
  const names = Array.from({ length: 40 }, (_, i) => `s${i}`);
  const waits = [{ Kind: "other", Problem: "no suitable node" }, DATA_WAIT];
  storeWith({
    service: names.map((name) => service(name)),
    task: names.flatMap((ServiceID, i) => [
      task("pending", { Err: waits[i % 2]!.Problem }, {
        ID: ServiceID,
        ServiceID,
        NodeID: "",
        Wait: waits[i % 2],
      }),
      task("running", {}, { ServiceID, NodeID: "2", DesiredState: "shutdown" }),
    ]),
  }, c.store);
  c.setNode("down");
  const [message, ...others] = await c.within(5 * MINUTE);
  assert.deepEqual([message?.title, others], ["s0, s1, s10, s11, s12 and 35 more are down", []]);
  assert.match(
    message!.text,
    /^h2: the machine does not answer\n[^]*\nCheck its power .*: fleet doctor$/,
  );
  await c.newLeader();
  for (const state of ["unknown", "down"]) {
    c.setNode(state);
    assert.deepEqual(await c.titles(2 * MINUTE), []);
  }
  c.setNode("ready");
  await c.clock.advance(10_000);
  for (const id of names) c.set("task", id, { Status: { State: "running" }, NodeID: "2" });
  assert.deepEqual(await c.titles(5 * MINUTE), ["s0, s1, s10, s11, s12 and 35 more are back"]);
});

Deno.test("a dead node's floating address, copies and skipped runs join its message", async () => {
  const c = await cluster("webhook");
  const Schedule = { Runs: [{ State: "skipped", Due: ago(60), Err: "a run has not ended" }] };
  const Mounts = [{ Type: "volume", Source: "db", Target: "/db" }];
  storeWith({
    floating: [{ ID: "10.0.0.9", Members: [{ NodeID: "2" }] }],
    volume: [{
      ID: "db",
      Places: [{ NodeID: "1" }],
      CopyPlan: { Count: 2, EveryMs: MINUTE },
      Copies: [{ NodeID: "2", From: "1", At: ago(0), Bytes: 1 }],
    }],
    service: [service("web"), service("job", {}, { Schedule })],
    task: [
      task("running", {}, { Spec: { ContainerSpec: { Mounts } } }),
      task("pending", { Err: DATA_WAIT.Problem }, {
        Wait: DATA_WAIT,
        ServiceID: "job",
        NodeID: "",
      }),
    ],
  }, c.store);
  c.setNode("down");
  assert.deepEqual(await c.titles(10 * MINUTE), ["job is down"]);
});

Deno.test("a problem joins a dead node by its facts, not by a word in its sentence", async () => {
  const c = await cluster("webhook");
  const LastBackup = (NodeID: string) => ({
    ID: "b",
    NodeID,
    At: ago(9),
    Problem: "cannot reach h2",
  });
  const volume = ["1", "2"].map((id) => ({
    ID: `on${id}`,
    Places: [],
    LastBackup: LastBackup(id),
  }));
  storeWith({ volume }, c.store);
  c.setNode("down");
  const subjects = (await c.titles(10 * MINUTE)).map((title) => title.split(":")[0]);
  assert.deepEqual(subjects.sort(), ["h2", "volume on1"]);
});

Deno.test("one crash is no news, and a crash loop is one message", async () => {
  const c = await cluster("slack");
  storeWith(
    { service: [service("web")], task: [task("running", {}, { ID: "t" }), task("failed")] },
    c.store,
  );
  const crash = async () => {
    c.set("task", "t", { Status: { State: "ready" } });
    await c.clock.advance(15_000);
    c.set("task", "t", { Status: { State: "running" } });
    await c.clock.advance(2 * MINUTE);
  };
  await crash();
  assert.deepEqual(await c.titles(10 * MINUTE), []);
  for (let i = 0; i < 10; i++) await crash();
  assert.deepEqual(await c.titles(10 * MINUTE), ["web is down", "web is back"]);
});

Deno.test("a failed backup or job, a filling disk and an ending certificate are reported", async () => {
  const c = await cluster("webhook");
  const Schedule = { Runs: [{ State: "failed", Due: ago(60), Err: "exit 1" }] };
  storeWith({
    volume: [{ ID: "db", Places: [], LastBackup: { At: ago(60), Problem: "no room" } }],
    service: [
      service("job", {}, { Schedule }),
      service("web", {}, { Domains: [{ Host: "a.test", Port: 80 }] }),
    ],
    task: [task("running")],
    certificate: [{
      ID: "c",
      Spec: { Name: "a.test" },
      Signer: "own",
      Chain: "x",
      Until: ago(-86_400),
    }],
  }, c.store);
  c.set("cluster", "cluster1", { Web: { ServiceID: "web" } });
  const Levels = OWN_LEVELS;
  c.set("node", "1", { Description: { Hostname: "h1", Levels } });
  c.set("node", "2", { Description: { Hostname: "h2", Levels, Faults: { "disk-low": "/var" } } });
  const texts = (await c.within(MINUTE)).map(({ text }) => text);
  assert.equal(texts.length, 4);
  assert.match(texts.join(), /disk is filling.*backup failed.*certificate ends.*last run failed/s);
  // Neither the loss of the node nor the job's next run shows that a cause is over.
  c.setNode("down");
  c.set("service", "job", { Schedule: { Runs: [...Schedule.Runs, { State: "running" }] } });
  assert.deepEqual(await c.titles(10 * MINUTE), [LOST]);
});

Deno.test("a failing channel is a problem, and a new leader delivers after the asked pause", async () => {
  const c = await cluster("discord", "ntfy");
  const tries = async (ms: number) =>
    (await c.within(ms)).map(({ name, title }) => `${name} ${title}`);
  c.refusals.set("discord", { reason: "too many", waitMs: 20 * MINUTE });
  c.setNode("down");
  assert.deepEqual(await tries(5 * MINUTE), [
    `discord ${LOST}`,
    `ntfy ${LOST}`,
    "ntfy channel discord: Notifications are not delivered",
  ]);
  c.refusals.clear();
  await c.newLeader();
  assert.deepEqual(await tries(15 * MINUTE), []);
  assert.deepEqual(await tries(5 * MINUTE), [
    `discord ${LOST}`,
    "ntfy Over: channel discord (Notifications are not delivered)",
  ]);
});

Deno.test("a node that comes and goes for hours stays within the allowance", async () => {
  const c = await cluster("ntfy");
  for (let i = 0; i < 180; i++) {
    c.setNode(i % 2 ? "ready" : "down");
    await c.clock.advance(MINUTE);
  }
  const titles = await c.titles(15 * MINUTE);
  assert(titles.length <= 30 + 20, `${titles.length} messages`);
  assert.match(titles.at(-1)!, /over/i);
});

Deno.test("warnings that have used up the allowance do not delay a lost node", async () => {
  const c = await cluster("ntfy");
  storeWith({ service: [service("web")], task: [task("running", {}, { ID: "t" })] }, c.store);
  const warn = (Message: string) => c.set("task", "t", { Status: { State: "running", Message } });
  for (let i = 0; i < 50; i++) {
    warn(i % 2 ? "started" : "unhealthy");
    await c.clock.advance((i % 2 ? 6 : 1) * MINUTE);
  }
  // The channel has just sent the message that it had waited for.
  await c.within(0);
  warn("unhealthy");
  while ((await c.within(10_000)).length === 0);
  c.setNode("down");
  const [message] = await c.within(40_000);
  assert.match(`${message?.title} ${message?.text}`, /h2: Machine does not answer/);
});

Deno.test("pings cost no writes, and stop while problems cannot be queued", async () => {
  const c = await cluster("ping", "ntfy");
  const { index } = c.store;
  assert.equal((await c.within(10 * MINUTE)).length, 10);
  assert.equal(c.store.index, index);
  c.disk.isFull = true;
  c.setNode("down");
  assert.deepEqual(await c.titles(10 * MINUTE), []);
  c.disk.isFull = false;
  assert.deepEqual((await c.within(10_000)).map(({ name }) => name).sort(), ["ntfy", "ping"]);
});

Deno.test("a manager without a leader reports that itself", async () => {
  const c = await cluster("ntfy");
  const managers = ["1", "2"].map((nodeId) => (
    { nodeId, addr: "", voter: true, reachable: nodeId === "2" }
  ));
  const manager = { view: c.store, nodeId: "2", hasLeader: false, managers };
  await new LeaderWatch({ ...c, manager: () => manager }).start();
  assert.deepEqual(await c.titles(30_000), []);
  assert.deepEqual(await c.titles(10 * MINUTE), ["h2: Manager finds no leader"]);
  manager.hasLeader = true;
  assert.deepEqual(await c.titles(10 * MINUTE), ["Over: h2 (Manager finds no leader)"]);
});

Deno.test("channels are for administrators, and no answer has their settings", async () => {
  const c = await cluster("slack");
  const admin = c.as("administrator");
  assert.doesNotMatch((await admin("GET", "/fleet/channels")).text, /secret|127/);
  assert.equal((await c.as("deployer")("DELETE", "/fleet/channels/slack")).status, 403);
  const add = (spec: object) =>
    admin("POST", "/fleet/channels", { Name: "a", Kind: "slack", URL, ...spec });
  for (
    const spec of [{ URL: "ftp://secret" }, { Kind: "gotify" }, { Name: URL }, { To: "secret" }]
  ) {
    const { status, text } = await add(spec);
    assert.deepEqual([status, text.includes("secret")], [400, false]);
  }
  await admin("DELETE", "/fleet/channels/slack");
  await c.clock.advance(MINUTE);
  assert.equal(c.clock.timers, 0);
});

Deno.test("a drained node is off without an alarm, unless it is missed", async () => {
  const c = await cluster("webhook");
  c.set("node", "2", { Spec: { Availability: "drain" } });
  c.setNode("down");
  assert.deepEqual(await c.titles(60 * MINUTE), []);
  const LastBackup = { ID: "b", NodeID: "2", At: ago(9), Problem: "cannot reach h2" };
  storeWith({ volume: [{ ID: "db", Places: [], LastBackup }] }, c.store);
  assert.match((await c.titles(10 * MINUTE)).join(), /^volume db/);
  // A manager counts for the quorum, so it only gets the time of a reboot.
  c.set("node", "2", { Role: "manager", DownSince: new Date(c.clock.now()).toISOString() });
  assert(!(await c.titles(10 * MINUTE)).includes(LOST));
  assert((await c.titles(20 * MINUTE)).includes(LOST));
});

Deno.test("a problem of a mounted path that 0.5.0 has reported is not over after the upgrade", () => {
  const cause = { Kind: "volume-backup", Severity: "warning", Title: "Backup failed" } as const;
  const problem = { ...cause, Subject: "/srv/db", Sentence: "it failed", WayOut: "" };
  const stored = { ...cause, Subject: "folder /srv/db", Key: "volume-backup folder /srv/db" };
  assert.equal(findCauses(storeWith({}), [problem]).mayLast(stored), true);
});
