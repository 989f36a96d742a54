/** An app finds the edits of its project's files on another node. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { assignmentsOf } from "@/src/core/dispatcher/assignments.ts";
import { newTask } from "@/src/core/orchestrator/new_task.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { readContent } from "@/src/features/stacks/project_files/adapters/read_content.ts";
import { EditCheck } from "@/src/features/stacks/project_files/store_edits.leader.ts";
import { schedule } from "@/src/core/scheduler/scheduler.ts";
import { fitOfApp } from "@/src/core/scheduler/fit.ts";
import { waitsForPerson } from "@/src/model/data/data_waits.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { storeStandby } from "@/src/features/stacks/standby/core/standby_records.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import { copyIds } from "@/src/model/project_files/originals.ts";
import { entriesOfCopy, packedMounts } from "@/src/model/project_files/packed_files.ts";
import { DEFAULT_STANDBY } from "@/src/model/stacks/standby.ts";
import type { TaskState } from "@/src/model/tasks/task_state.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { STACK, World } from "./world.ts";
import { FILE_CALLS } from "@/src/features/stacks/project_files/model/file_calls.ts";

const FILE = `services:
  web:
    image: app:1
    volumes: ["./html:/html:ro", "./Caddyfile:/Caddyfile:ro"]
    secrets: [key]
    configs: [page]
secrets: {key: {file: ./key}}
configs: {page: {file: ./page}}`;

const files = (text: string) => ({ "html/a": text, Caddyfile: text, key: text, page: text });
const seen = (text: string) => ({
  "/html": text,
  "/Caddyfile": text,
  "/run/secrets/key": text,
  "/page": text,
});
const random = new SeededRandom(1);

async function shop({ hasStandby = true } = {}): Promise<World> {
  const world = new World();
  world.write({ "compose.yaml": FILE, ...files("deployed") });
  await world.fleet("up");
  world.change((tx) => {
    const node = tx.get("node", "node1")!;
    tx.create("node", {
      ...node,
      ID: "node2",
      Description: { ...node.Description, Hostname: "h2" },
    });
    if (hasStandby) storeStandby(tx, "shop", DEFAULT_STANDBY);
  });
  runOn(world, "node1");
  return world;
}

/** Replaces the service's task by a new one. */
function runOn(world: World, nodeId: string, State: TaskState = "running", id = "t1"): void {
  world.change((tx) => tx.get("task", id) && tx.remove("task", id));
  world.change((tx) => {
    const situation = { view: tx, nowMs: tx.nowMs, newId: () => id };
    const task = newTask(situation, tx.byName("service", "shop_web")!, { slot: 1, nodeId }, {});
    tx.create("task", { ...task, Status: { ...task.Status, State } });
  });
}

/** One run of a new leader's loop. */
async function check(world: World, nowMs = 0, apps?: readonly string[]): Promise<void> {
  const answer = (path: string) => {
    const [name, query] = path.split("?");
    if (name === "detached-mounts") return Promise.resolve(world.detached);
    return readContent(decodeArgs(FILE_CALLS["project-content"], new URLSearchParams(query)));
  };
  const leader: ConstructorParameters<typeof EditCheck>[0] = {
    store: world.store,
    clock: new ManualClock(nowMs),
    random,
    logger: silentLogger,
    writer: { write: (change: never) => Promise.resolve(world.change(change)) } as never,
    ask: (_, path) =>
      world.isSilent
        ? Promise.reject(new FleetError("unavailable", "no answer"))
        : Promise.resolve(resultLines(() => answer(path))),
  };
  const edits = new EditCheck(leader, new AbortController().signal);
  await (apps ? edits.runFor(apps) : edits.run());
}

/** The contents that a node gets for its task, by their paths in the container. */
function assigned(world: World, nodeId: string): Record<string, string> {
  const all = [...assignmentsOf(world.store, nodeId).values()];
  const [container] = all.flatMap((one) => one.kind === "task" ? one.task.Spec.ContainerSpec : []);
  const data = new Map(all.flatMap((one) => "data" in one ? [[one.id, one.data]] : []));
  const packed = packedMounts(container);
  return Object.fromEntries([...copyIds(container)].map(([target, id]) => {
    const content = (packed.get(target) ?? [id]).map((part) => data.get(part)).join("");
    const entries = entriesOfCopy(content, packed.has(target));
    return [target, entries.map(({ bytes }) => new TextDecoder().decode(bytes)).join("")];
  }));
}

async function afterFailover(world: World): Promise<Record<string, string>> {
  await check(world);
  runOn(world, "node2");
  return assigned(world, "node2");
}

const storedPieces = ({ store }: World): string[] =>
  [...store.all("secret"), ...store.all("config")].map(({ Spec }) => Spec.Name!)
    .filter((name) => name.startsWith("fleet_edit."));

const problems = (world: World): string[] =>
  listProblems(world.store, 0, { managers: [] } as never).Problems
    .filter(({ Kind }) => Kind === "standby-file")
    .map(({ Sentence }) => Sentence.replaceAll(world.root, ""));

Deno.test("a failover has the edits of folders, files, secrets and configs", async () => {
  await using world = await shop();
  const { Spec, SpecVersion } = world.services()[0]!;
  const atHome = assignmentsOf(world.store, "node1");
  world.write(files("first"));
  await check(world);
  world.write({ ...files("edited"), "Caddyfile~": "edited", Caddyfile: "first" });
  Deno.renameSync(`${world.root}/shop/Caddyfile~`, `${world.root}/shop/Caddyfile`);
  await check(world);
  assert.deepEqual(assignmentsOf(world.store, "node1"), atHome);
  assert.deepEqual(await afterFailover(world), seen("edited"));
  assert.equal(storedPieces(world).length, 4);
  assert.deepEqual(world.services()[0], { ...world.services()[0], Spec, SpecVersion });
});

Deno.test("the reading for a standby copy stores the edits of that app alone", async () => {
  await using world = await shop();
  world.write(files("edited"));
  await check(world, 0, ["blog"]);
  assert.equal(world.store.byName("service", "shop_web")!.StoredEdits, undefined);
  await check(world, 0, ["shop"]);
  runOn(world, "node2");
  assert.deepEqual(assigned(world, "node2"), seen("edited"));
});

Deno.test("the edits stay while the app runs elsewhere, whatever its old node has", async () => {
  await using world = await shop();
  world.write(files("edited"));
  await afterFailover(world);
  world.write(files("deployed"));
  runOn(world, "node1", "running", "lost");
  world.change((tx) => storeStandby(tx, "shop", undefined));
  assert.deepEqual(await afterFailover(world), seen("edited"));
  const secret = storedPieces(world).find((name) => world.store.byName("secret", name))!;
  assert.match(await world.refused(`secret rm ${secret}`), /in use by .*shop_web/);
});

Deno.test("a task that waits for a node gets the last edits, also of several parts", async () => {
  await using world = await shop();
  runOn(world, "node2", "pending", "next");
  const large = "0123456789".repeat(120_000);
  world.write({ "html/a": large });
  await check(world);
  world.change((tx) => {
    const task = tx.get("task", "next")!;
    tx.update("task", { ...task, Status: { ...task.Status, State: "assigned" } });
  });
  assert.equal(assigned(world, "node2")["/html"], large);
});

Deno.test("edits end with fleet up, with their undoing, and with their service", async () => {
  const ends = [
    (world: World) => world.fleet("up"),
    (world: World) => world.write(files("deployed")),
    (world: World) => {
      world.change((tx) => tx.remove("task", "t1"));
      return world.fleet("down");
    },
  ];
  for (const end of ends) {
    await using world = await shop();
    world.write(files("edited"));
    await check(world);
    await end(world);
    await check(world);
    assert.deepEqual(storedPieces(world), []);
  }
});

Deno.test("fleet up takes an edit back from a container on another node", async () => {
  await using world = await shop();
  world.write(files("edited"));
  await afterFailover(world);
  world.write(files("deployed"));
  await world.fleet("up");
  assert.equal(world.services()[0]!.Spec.TaskTemplate?.ForceUpdate, 1);
  assert.deepEqual(await afterFailover(world), seen("deployed"));
});

Deno.test("an edit that the container does not see is not stored", async () => {
  await using world = await shop();
  world.detached.push({ TaskID: "t1", Target: "/html", Reason: "copy" });
  world.write(files("edited"));
  assert.deepEqual(await afterFailover(world), { ...seen("edited"), "/html": "deployed" });
});

Deno.test("the last edit stays if the files vanish or outgrow the limit, which is a problem", async () => {
  await using world = await shop();
  world.write(files("edited"));
  await check(world);
  world.write({ "html/film": "x".repeat(5 * 2 ** 20) });
  Deno.removeSync(`${world.root}/shop/Caddyfile`);
  await check(world);
  assert.deepEqual(problems(world), [
    "it stays on h1: another machine would get an older /shop/html, because it has more than 4 MiB",
  ]);
  Deno.removeSync(`${world.root}/shop/html/film`);
  await check(world);
  assert.deepEqual(problems(world), []);
  world.write(files("unheard"));
  world.isSilent = true;
  assert.deepEqual(await afterFailover(world), seen("edited"));
});

const FILM = { "html/film": "x".repeat(5 * 2 ** 20) };
const DRAINED = { Spec: { Availability: "drain" } } as const;
const DOWN = { Status: { State: "down" } } as const;

/** Changes the project's node, and gives the service's task a successor that waits for a node. */
function leaveNode(world: World, change: Partial<Node>): void {
  world.change((tx) => {
    tx.update("node", { ...tx.get("node", "node1")!, ...change });
    const old = tx.get("task", "t1")!;
    tx.update("task", { ...old, DesiredState: "shutdown", Status: { State: "shutdown" } });
    const situation = { view: tx, nowMs: tx.nowMs, newId: () => "t2" };
    const task = newTask(situation, tx.byName("service", "shop_web")!, { slot: 1 }, {});
    tx.create("task", { ...task, Status: { ...task.Status, State: "pending" } });
  });
}

/** Runs the scheduler. Returns the successor's node, or why it has none. */
function place({ store }: World): string | undefined {
  store.apply(store.index + 1, schedule(store, 0).changes);
  const { NodeID, Status } = store.get("task", "t2")!;
  return NodeID ?? Status.Err ?? Status.Message;
}

Deno.test("a service without a standby leaves its node with the files of that moment", async () => {
  await using world = await shop({ hasStandby: false });
  world.write(files("earlier"));
  await check(world);
  world.write(files("edited"));
  leaveNode(world, DRAINED);
  assert.equal(place(world), "waits for the files of its project");
  world.isSilent = true;
  await check(world);
  assert.equal(place(world), "waits for the files of its project");
  world.isSilent = false;
  await check(world);
  assert.equal(place(world), "node2");
  assert.deepEqual(assigned(world, "node2"), seen("edited"));
});

Deno.test("a service without a standby has its edits after the loss of its node", async () => {
  await using world = await shop({ hasStandby: false });
  world.write(files("edited"));
  await check(world);
  leaveNode(world, DOWN);
  assert.equal(place(world), "node2");
  assert.deepEqual(assigned(world, "node2"), seen("edited"));
});

for (const hasStandby of [false, true]) {
  Deno.test(`a drain starts no service on older files, ${hasStandby ? "with" : "without"} a standby`, async () => {
    await using world = await shop({ hasStandby });
    world.write({ ...files("edited"), ...FILM });
    leaveNode(world, DRAINED);
    place(world);
    await check(world);
    assert.match(place(world)!, /would get an older \S+html, because it has more than 4 MiB on h1/);
    assert.ok(waitsForPerson(world.store.get("task", "t2")!));
    Deno.removeSync(`${world.root}/shop/html/film`);
    await check(world);
    assert.equal(place(world), "node2");
    assert.deepEqual(assigned(world, "node2"), seen("edited"));
  });
}

Deno.test("a task says why it waits if its project's node does not hand the files over", async () => {
  await using world = await shop({ hasStandby: false });
  leaveNode(world, DRAINED);
  place(world);
  world.isSilent = true;
  await check(world, 121_000);
  assert.match(place(world)!, /would get an older .*, because it could not be read on h1/);
});

Deno.test("after a loss, no service starts on older files by itself", async () => {
  for (const hasStandby of [false, true]) {
    await using world = await shop({ hasStandby });
    world.write(FILM);
    await check(world);
    assert.ok(!fitOfApp(world.store, "shop", world.store.get("node", "node2")!).fits);
    leaveNode(world, DOWN);
    assert.notEqual(place(world), "node2");
    assert.deepEqual(problems(world), [
      "it stays on h1: another machine would get an older /shop/html, because it has more than 4 MiB",
    ]);
  }
});

Deno.test("a move is refused while a mount has outgrown the limits", async () => {
  await using world = await shop();
  world.write(FILM);
  const refusal = /shop_web would get an older \S+html, because it has more than 4 MiB: make it/;
  assert.match(await world.refused("stack move shop h2"), refusal);
  await assert.rejects(world.ask("POST", `${STACK}/move`, { Node: "h2" }), refusal);
  Deno.removeSync(`${world.root}/shop/html/film`);
  await world.fleet("stack move --detach shop h2");
});
