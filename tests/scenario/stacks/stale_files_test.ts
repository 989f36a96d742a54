/** The problems of containers that do not see their project's files as they are. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { newTask } from "@/src/core/orchestrator/new_task.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { FileCheck } from "@/src/features/stacks/project_files/stale_files.leader.ts";
import { isEdited } from "@/src/features/stacks/project_files/adapters/read_content.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { World } from "./world.ts";
import { FILE_CALLS } from "@/src/features/stacks/project_files/model/file_calls.ts";

const file = (keys = "") =>
  `services:
  web:
    image: app:1
    volumes: ["./conf:/conf:ro"]
    secrets: [key]
    configs: [{source: page, uid: "70"}]
    ${keys}
secrets: {key: {file: ./key}}
configs: {page: {file: ./page}}`;

const edits = (text: string) => ({ "conf/a": text, key: text, page: text });

async function shop(keys = "", as = "root"): Promise<World> {
  const world = new World();
  world.write({ "compose.yaml": file(keys), ...edits("1") });
  await world.fleet("up", { as });
  runOn(world, "node1");
  return world;
}

/** Gives the service one running task, `t1`, with its present spec. */
function runOn(world: World, nodeId: string): void {
  world.change((tx) => tx.get("task", "t1") && tx.remove("task", "t1"));
  world.change((tx) => {
    const situation = { view: tx, nowMs: tx.nowMs, newId: () => "t1" };
    const task = newTask(situation, tx.byName("service", "shop_web")!, { slot: 1, nodeId }, {});
    tx.create("task", { ...task, Status: { ...task.Status, State: "running" } });
  });
}

async function check(world: World): Promise<void> {
  const answer = (path: string) => {
    const [name, query] = path.split("?");
    if (name === "detached-mounts") return Promise.resolve(world.detached);
    const args = decodeArgs(FILE_CALLS["project-edited"], new URLSearchParams(query));
    return isEdited(args.path, args.digest);
  };
  const leader: ConstructorParameters<typeof FileCheck>[0] = {
    store: world.store,
    clock: new ManualClock(0),
    logger: silentLogger,
    writer: { write: (change: never) => Promise.resolve(world.change(change)) } as never,
    ask: (_, path) =>
      world.isSilent
        ? Promise.reject(new FleetError("unavailable", "no answer"))
        : Promise.resolve(resultLines(() => answer(path))),
  };
  await new FileCheck(leader, new AbortController().signal).run();
}

const listed = (world: World): string[] =>
  listProblems(world.store, 0, { managers: [] } as never).Problems
    .filter(({ Kind }) => Kind.startsWith("file-"))
    .map(({ Sentence, WayOut }) => `${Sentence}; ${WayOut}`.replaceAll(world.root, ""));

async function checked(world: World): Promise<string[]> {
  await check(world);
  return listed(world);
}

const differs = (paths: string): string[] => [
  `it runs on a copy that differs from ${paths}; once the project's files are as you want them, run fleet up in /shop on h1`,
];

Deno.test("edits are a problem for replicas and on another node, until fleet up", async () => {
  for (const { keys, node } of [{ keys: "scale: 2", node: "node1" }, { keys: "", node: "node2" }]) {
    await using world = await shop(keys);
    runOn(world, node);
    assert.deepEqual(await checked(world), []);
    world.write(edits("2"));
    assert.deepEqual(await checked(world), differs("/shop/conf, /shop/key, /shop/page"));
    await world.fleet("up");
    assert.deepEqual(listed(world), []);
    runOn(world, node);
    assert.deepEqual(await checked(world), []);
  }
});

Deno.test("an edit is no problem in place, unless the node has mounted a copy", async () => {
  await using world = await shop();
  world.write(edits("2"));
  assert.deepEqual(await checked(world), differs("/shop/page"));
  world.detached.push({ TaskID: "t1", Target: "/conf", Reason: "copy" });
  assert.deepEqual(await checked(world), differs("/shop/conf, /shop/page"));
});

Deno.test("a rollback that changes a file is a problem while the file differs", async () => {
  await using world = await shop();
  world.write({ "conf/a": "2" });
  await world.fleet("up");
  await world.fleet("stack rollback -y shop");
  runOn(world, "node1");
  assert.deepEqual(await checked(world), differs("/shop/conf"));
  world.isSilent = true;
  world.write({ "conf/a": "1" });
  assert.deepEqual(await checked(world), differs("/shop/conf"));
  world.isSilent = false;
  assert.deepEqual(await checked(world), []);
});

Deno.test("copies after a deployer's edit are compared, but no path that a deployer has named", async () => {
  await using world = await shop();
  const request = await world.editor();
  await world.deploy({ ...request, File: request.File.replace("app:1", "app:2") }, "dora");
  runOn(world, "node1");
  world.write(edits("2"));
  assert.deepEqual(await checked(world), differs("/shop/conf, /shop/key, /shop/page"));
  await using doras = await shop("", "dora");
  doras.write(edits("2"));
  assert.deepEqual(await checked(doras), []);
});

Deno.test("a folder that 0.5.0 has left on a copy is compared", async () => {
  await using world = await shop();
  const service = world.services()[0]!;
  world.change((tx) =>
    tx.update("service", { ...service, Originals: { NodeID: "node1", Files: [] } })
  );
  runOn(world, "node1");
  world.write({ "conf/a": "2" });
  assert.deepEqual(await checked(world), differs("/shop/conf"));
});

Deno.test("a project that has gone to a laptop is not compared with its old folder", async () => {
  await using world = await shop();
  world.write({ "compose.yaml": file(), ...edits("2") }, "laptop/shop");
  await world.fleet("up", { remote: true, at: "laptop/shop" });
  runOn(world, "node1");
  assert.deepEqual(await checked(world), []);
});

Deno.test("a folder that was made anew is a problem until fleet up restarts its service", async () => {
  await using world = await shop();
  world.detached.push({ TaskID: "t1", Target: "/conf", Reason: "replaced" });
  assert.deepEqual(await checked(world), [
    "it does not see the new /shop/conf, and still has what was there at its start; run fleet up in the project's folder, or: fleet restart shop_web",
  ]);
  assert.match(await world.fleet("up --dry-run"), /restart: it does not see the new \S+\/conf/);
  await world.fleet("up");
  assert.equal(world.spec("web").TaskTemplate!.ForceUpdate, 1);
  assert.deepEqual(listed(world), []);
});
