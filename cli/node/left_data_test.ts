/** Commands that part a service from its data, against an agent that lists this data. */
import assert from "node:assert/strict";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { answerFixture, NODES, SERVICES, TASKS } from "../testing/fixture.ts";

const H1 = NODES.find(({ Description }) => Description.Hostname === "h1")!.ID;
const row = (Name: string, more: Partial<ListedVolume> = {}): ListedVolume => ({
  ...{ Name, Node: "h1", NodeID: H1, Available: true, Tasks: [], Copies: [] },
  ...{ Slots: ["db.1"], Staying: ["db.1"], ...more },
});
const DRAINED =
  "waits for volume data on h1, which takes no tasks (drain): fleet volume move data h2";
const Mounts = [{ Type: "volume", Source: "data", Target: "/data" }];

function agentWith(answers: Record<string, () => unknown>) {
  return new FakeAgent((request) => answers[request.path]?.() ?? answerFixture(request));
}

Deno.test("a node's data is named before it goes: a terminal asks, and a script needs --yes", async () => {
  for (const command of ["node rm", "node drain", "node update --availability drain"]) {
    await using agent = agentWith({ "/fleet/volumes": () => ({ Volumes: [row("/srv/db")] }) });
    const args = [...command.split(" "), "h1"];
    const asked = await runFleet(args, { host: agent.host, isTTY: true, stdin: "n\n" });
    assert.equal(asked.code, 1, command);
    assert.match((await runFleet(args, { host: agent.host })).err, /add --yes to confirm/);
    assert.deepEqual(agent.writes, []);
    const { code, err } = await runFleet([...args, "--yes"], { host: agent.host });
    assert.equal(code, 0, err);
    assert.match(err, /\/srv\/db stays on h1: db.1 will wait for it\n.*--move-volumes h1\n/);
    assert.equal(agent.writes.length, 1);
  }
});

Deno.test("old data on a lost node is not called used after a failover", async () => {
  const old = row("data", { Slots: [], Staying: [], Tasks: ["db.1"] });
  const Volumes = [old, row("data", { Node: "h2", NodeID: "other" })];
  await using agent = agentWith({ "/fleet/volumes": () => ({ Volumes }) });
  const { err } = await runFleet(["node", "rm", "h1"], { host: agent.host });
  assert.match(err, /volume data stays on h1: no service needs it/);
});

Deno.test("with --yes, commands go on if the data cannot be listed", async () => {
  await using agent = agentWith({ "/fleet/volumes": () => refusal(503, "no leader") });
  assert.equal((await runFleet(["node", "rm", "h1"], { host: agent.host })).code, 2);
  for (const args of [["node", "rm", "h1"], ["node", "drain", "h1"], ["leave"]]) {
    assert.equal((await runFleet([...args, "--yes"], { host: agent.host })).code, 0);
  }
  assert.equal(agent.writes.length, 3);
});

Deno.test("a drain moves each set once, folders of stopped services too", async () => {
  let rows = [row("/srv/db", { Stopped: ["db.1"] }), row("wal"), row("old", { Slots: [] })];
  await using agent = agentWith({
    "/fleet/volumes": () => ({ Volumes: rows }),
    "/fleet/volumes/%2Fsrv%2Fdb/move": () => (rows = rows.slice(2), { ID: "m", To: "h2" }),
    "/fleet/volumes/%2Fsrv%2Fdb": () => ({ LastMove: { ID: "m" } }),
  });
  const { out, err } = await runFleet(["node", "drain", "--move-volumes", "h1"], {
    host: agent.host,
  });
  assert.match(out, /^Moved \/srv\/db to h2[^\n]*\nh1\n$/);
  assert.equal(err, "");
});

Deno.test("data that cannot move holds up no other data, and the drain only without --yes", async () => {
  for (const flags of [[], ["--yes"]]) {
    let rows = [row("stuck"), row("wal"), row("free", { Slots: ["web.1"] })];
    await using agent = agentWith({
      "/fleet/volumes": () => ({ Volumes: rows }),
      "/fleet/volumes/stuck/move": () => refusal(503, "db needs a USB stick"),
      "/fleet/volumes/free/move": () => (rows = rows.slice(0, 2), { ID: "m", To: "h2" }),
      "/fleet/volumes/free": () => ({ LastMove: { ID: "m" } }),
    });
    const args = ["node", "drain", "--move-volumes", ...flags, "h1"];
    const { code, out, err } = await runFleet(args, { host: agent.host });
    assert.equal(code, 1);
    assert.match(out, /^Moved free to h2/);
    assert.deepEqual(err.match(/.* cannot move: .*stick/g), [
      "volume stuck cannot move: db needs a USB stick",
    ]);
    assert.equal(/h1 is not drained/.test(err), flags.length === 0);
    assert.equal(agent.writes.length, 2 + flags.length);
  }
});

Deno.test("a drain names the apps that it moves, asks nothing, and waits for them", async () => {
  const DrainMove = { Stack: "shop", State: "moves", To: "h2" } as const;
  let lists = 0;
  await using agent = agentWith({
    "/fleet/volumes": () => ({ Volumes: ++lists < 4 ? [row("data", { DrainMove })] : [] }),
    "/tasks": () => [],
  });
  const args = ["node", "drain", "--wait", "h1"];
  const { code, out, err } = await runFleet(args, { host: agent.host, isTTY: true });
  assert.equal(code, 0, err);
  assert.match(err, /^[^\n]*shop moves to h2 with all its data[^\n]*\n$/);
  assert.match(out, /^h1\n1 app left: shop \(moves to h2 with all its data\)\nh1 is drained/);
});

Deno.test("a drained node is safe to stop only when its moved apps run again", async () => {
  const DrainMove = { Stack: "shop", State: "moves", To: "h2" } as const;
  const ContainerSpec = { Mounts, Labels: { "com.docker.stack.namespace": "shop" } };
  const task = { ServiceID: "db", Spec: { ContainerSpec }, Status: { State: "running" } };
  let lists = 0;
  await using agent = agentWith({
    "/fleet/volumes": () => ({ Volumes: ++lists < 4 ? [row("data", { DrainMove })] : [] }),
    "/tasks": () => lists < 4 ? [task] : [],
    "/services": () => [{ ID: "db", Spec: { Name: "shop_db", Mode: { Replicated: {} } } }],
    "/fleet/operations": () => ({
      Result: "done",
      Warnings: [],
      Services: [{ ID: "db", Name: "shop_db" }],
    }),
  });
  const { code, err } = await runFleet(["node", "drain", "--wait", "h1"], { host: agent.host });
  assert.equal(code, 0, err);
  assert.match(err, /Running again: shop_db/);
});

Deno.test("a drain that has moved volumes waits until their services run again", async () => {
  const task = {
    ServiceID: "db",
    Spec: { ContainerSpec: { Mounts } },
    Status: { State: "running" },
  };
  let rows = [row("data")];
  const failed = { ID: "db", Name: "db", State: "failed", Reason: "db does not start" };
  await using agent = agentWith({
    "/fleet/volumes": () => ({ Volumes: rows }),
    "/fleet/volumes/data/move": () => (rows = [], { ID: "m", To: "h2" }),
    "/fleet/volumes/data": () => ({ LastMove: { ID: "m" } }),
    "/tasks": () => rows.length > 0 ? [task] : [],
    "/services": () => [{ ID: "db", Spec: { Name: "db", Mode: { Replicated: {} } } }],
    "/fleet/operations": () => ({ Result: "done", Warnings: [], Services: [failed] }),
  });
  const args = ["node", "drain", "--wait", "--move-volumes", "h1"];
  const { code, out, err } = await runFleet(args, { host: agent.host });
  assert.equal(code, 3, err);
  assert.match(err, /the data has moved, but db does not start/);
  assert.doesNotMatch(out, /safe to stop/);
});

Deno.test("a drain waits for the task of a service that was just removed", async () => {
  const task = { ...TASKS[0]!, ServiceID: "gone", DesiredState: "remove", Spec: {} };
  let polls = 0;
  await using agent = new FakeAgent((request) => {
    if (request.path !== "/tasks") return answerFixture(request);
    const filters = JSON.stringify(request.query);
    if (filters.includes("gone")) return refusal(404, "service gone not found");
    return filters.includes(H1) && ++polls < 2 ? [{ ...task, Status: { State: "running" } }] : [];
  });
  const { code, out, err } = await runFleet(["node", "drain", "--wait", "h1"], {
    host: agent.host,
  });
  assert.equal(code, 0, err);
  assert.match(out, /1 task left: .*\(stops\)\nh1 is drained/);
});

Deno.test("a wait ends with the reason if an app cannot leave", async () => {
  const DrainMove = { Stack: "shop", State: "stays", Problem: "no other node is active" } as const;
  await using agent = agentWith({
    "/fleet/volumes": () => ({ Volumes: [row("data", { DrainMove })] }),
    "/tasks": () => [],
  });
  const { code, err } = await runFleet(["node", "drain", "-y", "--wait", "h1"], {
    host: agent.host,
  });
  assert.equal(code, 3);
  assert.match(err, /leaves shop waiting; cannot leave the node: no other node is active/);
});

Deno.test("a wait ends with the reason if a task needs a person to reach its data", async () => {
  const old = { ...TASKS[0]!, Spec: { ContainerSpec: { Mounts } } };
  const Wait = { Kind: "data-barred" };
  const next = { ...old, ID: "next", Status: { State: "pending", Err: DRAINED }, Wait };
  await using agent = new FakeAgent((request) => {
    if (/^\/services\/\w+$/.test(request.path)) {
      return { ...answerFixture(request) as object, UpdateStatus: undefined };
    }
    if (request.path === "/fleet/operations") {
      const Services = [{ Name: "web2", State: "failed", Reason: DRAINED }];
      return { Kind: "restart", Result: "failed", Services, Warnings: [] };
    }
    if (request.path !== "/tasks") return answerFixture(request);
    return request.query["filters"]!.includes('"node"')
      ? [{ ...old, Status: { State: "shutdown" } }]
      : [{ ...next, DesiredState: "running" }];
  });
  for (const command of ["node drain --wait h1", "service scale web2=2", "restart -q web2"]) {
    const { code, out, err } = await runFleet(command.split(" "), { host: agent.host });
    assert.equal(code, 3, `${command}: ${out}${err}`);
    assert(err.includes(DRAINED), err);
    assert.doesNotMatch(out, /safe to stop|restarted/);
  }
});

Deno.test("restart --node is refused while the service's data is on another node", async () => {
  const TaskTemplate = { ContainerSpec: { Mounts }, Placement: { Constraints: ["node.id==x"] } };
  await using agent = agentWith({
    "/services": () => [{ ...SERVICES[0]!, Spec: { Name: "db", TaskTemplate } }],
    "/fleet/volumes": () => ({ Volumes: [row("data")] }),
  });
  const { code, err } = await runFleet(["restart", "--node", "h2", "db"], { host: agent.host });
  assert.equal(code, 1);
  assert.match(err, /db needs volume data on h1.*--constraint-rm .* && fleet volume move data h2/);
  assert.deepEqual(agent.writes, []);
});

Deno.test("a worker that leaves names the data that its engine knows", async () => {
  const folder = (Source: string, RW = true) => ({ Type: "bind", Source, RW });
  const volume = (Name: string) => ({ Name, Driver: "local" });
  const Mounts = [folder("/srv/db"), folder("/run/docker.sock"), folder("/srv/conf", false)];
  await using agent = agentWith({
    "/fleet/info": () => ({ NodeID: H1 }),
    "/fleet/volumes": () => refusal(503, "This node is not a swarm manager"),
    "/nodes": () => refusal(503, "This node is not a swarm manager"),
    "/volumes": () => ({ Volumes: [volume("idle"), volume("private")] }),
    "/containers/json": () => [
      { Labels: { "com.docker.swarm.service.name": "db" }, Mounts },
      { Mounts: [{ Type: "volume", Name: "private" }] },
    ],
  });
  const { code, err } = await runFleet(["leave", "--yes"], { host: agent.host });
  assert.equal(code, 0, err);
  assert.deepEqual(err.split("\n").filter((line) => line.includes("stays")), [
    "/srv/db stays on this machine: used by db",
    "volume idle stays on this machine: a stopped service may need it",
  ]);
});
