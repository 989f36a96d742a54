/** What a safe update must have seen before it says that a version works, or has failed. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { stateOf } from "@/src/core/orchestrator/service_state.ts";
import { DEFAULT_TIMEOUT_MS } from "@/src/features/stacks/records/model/stack.ts";
import { findingsOf } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import { lastResult } from "@/src/features/updates/safe_update/core/update_status.ts";
import { resultText } from "@/src/features/updates/job/model/update_texts.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { digest, shopFile, withShop } from "./update_world.ts";
import { putJob } from "@/src/core/control/jobs.ts";

type World = Awaited<ReturnType<typeof withShop>>;

function update(world: World, version: number) {
  world.push(version);
  return world.ask("/fleet/stacks/shop/update");
}
const said = (world: World) => resultText(lastResult(world.store, world.state()!)!);
const deployed = (world: World, version: number) =>
  findingsOf(world.store.get("deployment", `shop.${version}`))
    .map(({ Service, Result, Why }) => `${Service}: ${Result}: ${Why}`);
const isOver = (world: World) => () => !world.job();
const converged = (world: World) =>
  world.pass(60, () => world.store.get("deployment", "shop.2")?.Result === "converged");

/** Changes the status of the service's running task. */
function report(world: World, name: string, change: Partial<Task["Status"]>) {
  const { ID } = world.store.byName("service", name)!;
  const task = [...world.store.tasksOfService(ID)].find(({ Status }) => Status.State === "running");
  if (task) {
    world.write((tx) => tx.update("task", { ...task, Status: { ...task.Status, ...change } }));
  }
}

function exitWith0(world: World, name: string, RanMs: number) {
  const At = timeText(world.clock.now());
  report(world, name, { Timestamp: At, Restarts: { Count: 1, InARow: 1, At, RanMs } });
}

Deno.test("the result says what was observed, or that nothing could be", async () => {
  using world = await withShop();
  await update(world, 2);
  await world.ended();
  assert.match(said(world), /^the new version works and serves/);
  assert.deepEqual(world.state()!.Last!.Findings, [
    { Service: "shop_app", Result: "works", Why: "answers at port 80" },
  ]);
  assert.deepEqual(deployed(world, 2), [
    "shop_app: works: answers at port 80",
    "shop_db: not-checked: has no known health check",
  ]);
  world.portsOf = () => ({ Listening: [], Exposed: [] });
  await update(world, 3);
  assert.equal(await world.ended(), "updated");
  assert.match(
    said(world),
    /runs, .* but is not checked: shop_app has no health check and no port/,
  );
});

Deno.test("a version that runs and never listens is undone", async () => {
  using world = await withShop();
  await update(world, 5);
  assert.deepEqual([await world.ended(), world.runs()], ["undone", 1]);
  assert.match(said(world), /are back: shop_app no longer listens on port 80/);
  assert.equal(deployed(world, 2)[0], "shop_app: failed: no longer listens on port 80");
  assert.equal(world.state()!.Last!.Findings![0]!.Result, "failed");
});

Deno.test("a server without a restart policy that ends with 0 is undone", async () => {
  using world = await withShop(shopFile("app:latest", { restart: "no", ports: [] }));
  await update(world, 2);
  await world.pass(60, () => world.runs() === 2);
  report(world, "shop_app", { State: "complete" });
  assert.deepEqual([await world.ended(), world.runs()], ["undone", 1]);
  assert.match(said(world), /shop_app has ended with 0, but the old version was a server/);
});

Deno.test("an exposed port must keep answering, although it is not published", async () => {
  using world = await withShop();
  await world.deploy(shopFile("app:latest", { ports: [] }));
  await world.pass(30);
  const { portsOf } = world;
  world.portsOf = (task) => ({ ...portsOf(task) as object, Exposed: ["80/tcp"] });
  await update(world, 7);
  assert.deepEqual([await world.ended(), world.runs()], ["undone", 1]);
  assert.match(said(world), /shop_app answers with status 500 at port 80/);
  await update(world, 5);
  await world.ended();
  assert.match(said(world), /shop_app no longer listens on port 80/);
});

Deno.test("a program that was gone when its start was reported does not count as running", async () => {
  using world = await withShop();
  const service = world.store.byName("service", "shop_db")!;
  const runs = () => stateOf(world.store, service, true).sinceMs !== undefined;
  assert(runs());
  report(world, "shop_db", { ContainerStatus: { ContainerID: "c", PID: 0, ExitCode: 1 } });
  assert(!runs());
});

Deno.test("time without a leader, a node or a container does not count towards the trial", async () => {
  for (const gap of ["leader", "node", "container"]) {
    using world = await withShop();
    await update(world, 2);
    await converged(world);
    await world.pass(8);
    const { portsOf } = world;
    world.portsOf = () => {
      if (gap !== "container") throw new FleetError("unavailable", "no power");
    };
    await world.pass(gap === "leader" ? 0 : 60);
    world.portsOf = portsOf;
    if (gap === "leader") world.lead();
    await world.pass(13);
    assert.equal(world.job()?.Step, "judge", gap);
    await world.pass(4);
    assert.equal(world.state()!.Last?.Outcome, "updated", gap);
  }
});

Deno.test("a version is not approved while one of its services does not run", async () => {
  using world = await withShop();
  await update(world, 2);
  await converged(world);
  report(world, "shop_db", { Message: "waits to restart" });
  assert.equal(await world.ended(), "undone");
  assert.match(said(world), /shop_db does not run/);
});

Deno.test("a migration may be unhealthy until the timeout", async () => {
  for (const [seconds, outcome] of [[300, "updated"], [900, "undone"]] as const) {
    using world = await withShop();
    await update(world, 2);
    await world.pass(60, () => world.runs() === 2);
    report(world, "shop_app", { Message: "unhealthy" });
    await world.pass(seconds, isOver(world));
    report(world, "shop_app", { Message: "" });
    assert.equal(await world.ended(), outcome);
    assert.equal(/is unhealthy/.test(said(world)), outcome === "undone");
  }
});

Deno.test("an exit with 0 fails a version only if the old one ran for longer", async () => {
  const cases = [[12, true, "updated"], [3, true, "updated"], [12, false, "undone"]] as const;
  for (const [seconds, didSo, outcome] of cases) {
    using world = await withShop();
    await world.pass(60);
    if (didSo) exitWith0(world, "shop_db", seconds * 1_000);
    await update(world, 2);
    await world.pass(60, () => world.runs() === 2);
    for (let round = 0; round < 20 && !isOver(world)(); round++) {
      await world.pass(seconds, isOver(world));
      if (world.job()?.Step === "judge") exitWith0(world, "shop_db", seconds * 1_000);
    }
    assert.equal(world.state()!.Last?.Outcome, outcome);
  }
});

Deno.test("the old version is called back only when it runs", async () => {
  using world = await withShop();
  await update(world, 9);
  await world.pass(900, isOver(world));
  assert.match(said(world), /the old version is starting with its data/);
  assert.deepEqual(world.problems().filter(({ Kind }) => Kind === "update-failed"), []);
  await world.pass(60, () => world.runs() === 1);
  report(world, "shop_app", { Message: "unhealthy" });
  await world.pass(60);
  assert.match(said(world), /is starting/);
  await world.pass(600);
  const { Severity, Sentence } = world.problems().find(({ Kind }) => Kind === "update-failed")!;
  assert.equal(Severity, "error");
  assert.match(Sentence, /the old version does not run with its data \(shop_app: .*unhealthy/);
});

Deno.test("a leader that begins after the timeout waits for the node to come back", async () => {
  using world = await withShop();
  await update(world, 2);
  await converged(world);
  const { portsOf } = world;
  world.portsOf = () => {
    throw new FleetError("unavailable", "no power");
  };
  const JudgedUntil = timeText(world.clock.now());
  world.write((tx) => putJob(tx, { ...world.job()!, JudgedUntil }));
  world.lead();
  await world.pass(30);
  world.portsOf = portsOf;
  assert.equal(await world.ended(), "updated");
});

function setNodeState(world: World, State: "ready" | "down" | "unknown") {
  world.write((tx) => {
    const node = tx.get("node", "node1")!;
    tx.update("node", { ...node, Status: { ...node.Status, State } });
  });
}

for (const phase of ["before", "after"]) {
  Deno.test(`a node that is out beyond the timeout, ${phase} the start, undoes nothing`, async () => {
    using world = await withShop();
    await update(world, 2);
    if (phase === "after") await converged(world);
    else await world.pass(60, () => world.runs() === 2);
    const { portsOf } = world;
    world.portsOf = () => {
      throw new FleetError("unavailable", "no power");
    };
    setNodeState(world, "unknown");
    if (phase === "before") report(world, "shop_app", { Message: "waits to restart" });
    await world.pass(DEFAULT_TIMEOUT_MS / 1000 + 200);
    setNodeState(world, "ready");
    await world.pass(30);
    report(world, "shop_app", { Message: "" });
    world.portsOf = portsOf;
    assert.equal(await world.ended(), "updated");
  });
}

Deno.test("a power cut of the only manager beyond the timeout undoes no version that starts", async () => {
  using world = await withShop();
  await update(world, 2);
  await world.pass(60, () => world.runs() === 2);
  report(world, "shop_app", { Message: "waits to restart" });
  world.stopLeading();
  await world.clock.advance(2 * DEFAULT_TIMEOUT_MS);
  world.lead();
  await world.pass(30);
  report(world, "shop_app", { Message: "" });
  assert.equal(await world.ended(), "updated");
});

const withDomain = (port: number) =>
  shopFile("app:latest", {
    ports: ["8080:80"],
    "x-domains": [`shop.lan:${port}`],
    environment: { PORT: `${port}` },
  });

Deno.test("a version whose domain leads to a closed port is undone, long before the timeout", async () => {
  using world = await withShop(withDomain(80));
  world.closedPorts.add(81);
  await world.deploy(withDomain(81), { Safe: true });
  await world.pass(120, isOver(world));
  assert.equal(world.state()!.Last?.Outcome, "undone");
  assert.match(said(world), /shop_app does not answer at port 81, to which shop\.lan leads/);
});

Deno.test("a change of only a domain's port is a safe update too", async () => {
  for (const hasData of [true, false]) {
    const file = (port: number) =>
      shopFile("app:latest", { ports: [], "x-domains": [`shop.lan:${port}`] }, hasData);
    using world = await withShop(file(80));
    world.closedPorts.add(81);
    await world.deploy(file(81), { Safe: true });
    assert.equal(await world.ended(), "undone");
    assert.equal(world.store.byName("service", "shop_app")!.Domains![0]!.Port, 80);
  }
});

Deno.test("the new port of a domain may open late", async () => {
  for (const [version, seconds] of [[1, 50], [5, 400]] as const) {
    using world = await withShop(withDomain(80));
    world.closedPorts.add(81);
    world.push(version);
    await world.deploy(withDomain(81), { Safe: true });
    await world.pass(seconds);
    assert.equal(world.job()?.Step, "judge");
    world.closedPorts.clear();
    world.portsOf = () => ({ Listening: ["80/tcp", "81/tcp"], Exposed: [] });
    assert.equal(await world.ended(), "updated");
  }
});

Deno.test("a domain that was closed before does not undo an update, and is named", async () => {
  using world = await withShop(withDomain(81));
  world.closedPorts.add(81);
  await update(world, 2);
  assert.equal(await world.ended(), "updated");
  assert.match(said(world), /runs, .* shop_app does not answer at port 81, .* as before/);
});

const healthcheck = { test: ["CMD", "true"] };
const withMode = (MODE: string, more: object = { healthcheck }) =>
  shopFile("app:latest", { environment: { MODE }, ...more });

Deno.test("a new variable closes the app only until its health check passes", async () => {
  using world = await withShop(withMode("a"));
  await world.deploy(withMode("b"), { Safe: true });
  assert.equal(await world.ended(), "updated");
  assert(world.state()!.Last!.ClosedMs! <= 8_000, said(world));
  await world.ask("/fleet/stacks/shop/update/undo");
  assert.equal(await world.ended(), "rolled-back");
  assert(world.data.rows < world.acknowledged);
});

Deno.test("only an update that keeps the program has its health checked early", async () => {
  for (const pushed of [1, 2]) {
    using world = await withShop(withMode("a"));
    world.push(pushed);
    await world.deploy(withMode("b"), { Safe: true });
    assert.equal(await world.ended(), "updated");
    const tasks = [...world.store.all("task")].filter(({ Status }) => Status.State === "running");
    assert.deepEqual(tasks.map(({ ChecksEarly }) => !!ChecksEarly), [pushed === 1, pushed === 1]);
    assert([...world.store.all("service")].every(({ KeepsProgram }) => !KeepsProgram));
  }
});

Deno.test("a crash after the health check undoes a new variable, and keeps every write", async () => {
  using world = await withShop(withMode("a"));
  await world.deploy(withMode("b"), { Safe: true });
  await world.pass(60, () => world.job()!.OpenedAt);
  const rowsAtOpening = world.data.rows;
  await world.pass(10);
  assert(world.data.rows > rowsAtOpening);
  world.crashes = ({ Spec }) => Spec.ContainerSpec!.Env?.includes("MODE=b") ?? false;
  assert.deepEqual([await world.ended(), world.runs()], ["undone", 1]);
  assert.equal(world.data.rows, world.acknowledged);
  assert.match(said(world), /the old version is back; .* its data stays as it is/);
  assert.equal(world.checkpoints.size, 1);
});

Deno.test("another program, or one without a health check, is closed for its whole trial", async () => {
  const changes = [
    { pushed: 2, before: withMode("a"), after: withMode("b") },
    { pushed: 1, before: withMode("a"), after: withMode("b", { healthcheck, command: "migrate" }) },
    { pushed: 1, before: withMode("a", {}), after: withMode("b", {}) },
  ];
  for (const { pushed, before, after } of changes) {
    using world = await withShop(before);
    world.push(pushed);
    await world.deploy(after, { Safe: true });
    assert.equal(await world.ended(), "updated");
    assert(world.state()!.Last!.ClosedMs! >= 15_000);
  }
});

Deno.test("an image that was pushed under the same name is closed for its whole trial", async () => {
  const file = shopFile("mine:1", { healthcheck });
  using world = await withShop(file);
  const image = { ID: "mine", Name: "mine", Digest: digest(2), Tags: ["1"], Nodes: ["node1"] };
  const content = { MediaType: "", Size: 1, Manifests: [], Blobs: [] };
  world.write((tx) => tx.create("image", { ...image, ...content }));
  await world.deploy(file, { Safe: true });
  assert.equal(await world.ended(), "updated");
  assert(world.state()!.Last!.ClosedMs! >= 15_000, said(world));
});

Deno.test("the trial of a large app asks each container less often", async () => {
  const checksOfApp = async (workers: number) => {
    const file = JSON.parse(shopFile());
    for (let i = 0; i < workers; i++) file.services[`worker${i}`] = { image: "db:1" };
    using world = await withShop(JSON.stringify(file));
    const { portsOf } = world;
    let checks = 0;
    world.portsOf = (task: Task) => {
      if (task.ServiceAnnotations?.Name === "shop_app") checks++;
      return portsOf(task);
    };
    await update(world, 2);
    assert.equal(await world.ended(), "updated");
    return checks;
  };
  const small = await checksOfApp(0);
  const large = await checksOfApp(38);
  assert.ok(large <= small / 2, `${large} checks, and ${small} in a small app`);
});
