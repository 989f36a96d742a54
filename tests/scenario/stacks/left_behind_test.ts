/** An edit in the cluster leaves the files on disk behind, and `fleet up` and `eject` settle that. */
import assert from "node:assert/strict";
import { stackRestorer } from "@/src/features/stacks/deploy/core/restore_stack.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { type Files, STACK, World } from "./world.ts";
import { updateJobOf } from "@/src/features/updates/job/model/update.ts";

const FILE = `# The shop
services:
  web:
    image: app:1.0 # pinned
    environment: [A=1]
    volumes: ["data:/data"]
volumes: {data: {}}
`;
const REFUSED =
  /dora has given shop_web the image app:1.1, and the files still name the older app:1.0.*write app:1.1 into the files.*rollback --to 1 shop/;

async function running(files: Files = { "compose.yaml": FILE }): Promise<World> {
  const world = new World();
  world.write(files);
  await world.fleet("up");
  return world;
}

/** Changes the file, the variables and the other files in the dashboard. */
async function edit(world: World, from: string, to: string): Promise<void> {
  await world.deploy(JSON.parse(JSON.stringify(await world.editor()).replaceAll(from, to)), "dora");
}

const onDisk = (world: World, name = "compose.yaml") =>
  Deno.readTextFileSync(`${world.root}/shop/${name}`);
const image = (world: World) => world.container("web").Image!.split("@")[0];

const withImage = ({ TaskTemplate: task, ...spec }: ServiceSpec): ServiceSpec => ({
  ...spec,
  TaskTemplate: { ...task, ContainerSpec: { ...task!.ContainerSpec, Image: "app:1.1" } },
});

Deno.test("without a terminal, no command starts the older image on the newer data", async () => {
  await using world = await running();
  await edit(world, "app:1.0", "app:1.1");
  assert.deepEqual((await world.ask("GET", STACK)).Edited, { Base: 1, Version: 2, Author: "dora" });
  const lines = ["up", "up -y --safe", "compose up -d", "stack deploy shop", "eject -y"];
  for (const line of [...lines, "compose run -d web"]) {
    assert.match(await world.refused(line), REFUSED, line);
  }
  assert.match(await world.fleet("up --dry-run"), /compose.yaml lacks what dora has edited/);
  await world.fleet("down");
  assert.match(await world.refused("up"), REFUSED);
  assert.equal(onDisk(world), FILE);
  world.write({ "compose.yaml": FILE.replace("1.0", "1.1") });
  assert.doesNotMatch(await world.fleet("up"), /behind|undoes/);
  assert.equal((await world.ask("GET", STACK)).Edited, undefined);
});

Deno.test("with --yes, a script may still go back in its own file, and undo other edits", async () => {
  await using world = await running();
  world.write({ "compose.yaml": FILE.replace("1.0", "1.1") });
  assert.match(await world.fleet("up"), /shop_web gets another image.*--safe/);
  await edit(world, "A=1", "A=2");
  world.write({ "compose.yaml": FILE });
  const text = await world.fleet("up -y");
  assert.match(text, /compose.yaml lacks what dora[^]*goes back to the image of version/);
  assert.deepEqual([image(world), world.container("web").Env], ["app:1.0", ["A=1"]]);
});

Deno.test("on a terminal, all edits join the file's own changes", async () => {
  await using world = await running();
  await edit(world, "app:1.0", "app:1.1");
  await edit(world, "app:1.1", "app:1.2");
  world.write({ "compose.yaml": FILE.replace("A=1", "A=3") });
  assert.match(await world.refused("up", { types: "n\nn\n" }), /nothing was changed/);
  const text = await world.fleet("up", { types: "\n" });
  assert.match(
    text,
    /compose.yaml:4\n +- +image: app:1.0 # pinned\n +\+ +image: app:1.2 # pinned\n/,
  );
  assert.equal(onDisk(world), FILE.replace("A=1", "A=3").replace("1.0", "1.2"));
  assert.deepEqual([image(world), world.container("web").Env], ["app:1.2", ["A=3"]]);
  assert.doesNotMatch(await world.fleet("up", { types: "?\n" }), /behind/);
});

Deno.test("a person on a terminal can insist on the older image", async () => {
  await using world = await running();
  await edit(world, "app:1.0", "app:1.1");
  await world.fleet("up --safe=false", { types: "n\ny\n" });
  assert.deepEqual([image(world), onDisk(world)], ["app:1.0", FILE]);
});

Deno.test("variables and override files are written where they are", async () => {
  const files = {
    "compose.yaml": FILE.replace("app:1.0", "app:${TAG}"),
    "compose.override.yaml": "services: {web: {user: ann}}\n",
    ".env": "# versions\nexport TAG=1.0 # pinned\nUNUSED=x\n",
  };
  await using world = await running(files);
  await edit(world, '"1.0"', '"1.1"');
  await edit(world, "user: ann", "user: bob");
  await world.refused("eject", { types: "y\nn\n" });
  assert.deepEqual(Object.keys(files).map((name) => onDisk(world, name)), [
    files["compose.yaml"],
    files["compose.override.yaml"].replace("ann", "bob"),
    files[".env"].replace("1.0", "1.1"),
  ]);
  assert.match(await world.fleet("up"), /is unchanged/);
});

Deno.test("the image of a direct change, or one newer than the file's own edit, is written too", async () => {
  await using world = await running();
  await world.update("web", withImage, "dora");
  assert.match(await world.refused("up"), REFUSED);
  await world.fleet("up --safe=false", { types: "y\n" });
  assert.equal(onDisk(world), FILE.replace("1.0", "1.1"));

  await edit(world, "app:1.1", "app:1.10");
  world.write({ "compose.yaml": FILE.replace("1.0", "1.2") });
  assert.match(await world.refused("up"), /still name the older app:1.2/);
  await world.fleet("up", { types: "y\n" });
  assert.equal(onDisk(world), FILE.replace("1.0", "1.10"));
  await edit(world, "app:1.10", "app:1.11");
  world.write({ "compose.yaml": FILE.replace("1.0", "2.0") });
  assert.doesNotMatch(await world.fleet("up"), /behind/);
});

Deno.test("the image of a direct change outlasts its service", async () => {
  for (const line of ["down", "service rm shop_web"]) {
    await using world = await running();
    await world.update("web", withImage, "dora");
    await world.fleet(line);
    assert.match(await world.refused("up"), REFUSED, line);
    world.write({ "compose.yaml": FILE.replace("1.0", "1.1") });
    assert.doesNotMatch(await world.fleet("up"), /behind|undoes|another image/);
    assert.equal(world.store.count("edit"), 0);
  }
});

Deno.test("a deployment of other services leaves that record, and a restore of the same images makes none", async () => {
  await using world = new World();
  world.write({ "compose.yaml": FILE.replace("services:\n", "services:\n  db: {image: db:1}\n") });
  await world.fleet("up");
  await world.fleet("service update -d --image app:1.1 shop_web");
  await world.fleet("down");
  await world.fleet("up db");
  assert.match(await world.refused("up"), /still name the older app:1.0/);
  const [specs, { File, Folder }] = [[world.spec("db")], world.versions().at(-1)!];
  const version = { File, ...(Folder && { Folder }), Warnings: [], Output: "" };
  world.change((tx) => {
    const context = { tx, nowMs: tx.nowMs, newId: () => "restored", managers: [] } as never;
    stackRestorer.drop(tx, "shop");
    stackRestorer.revive(context, "shop", "dora", { specs, version, data: [], past: [] });
  });
  assert.equal(world.store.get("edit", "shop_db"), undefined);
});

Deno.test("files that are older than a restored stack are refused too", async () => {
  await using world = await running();
  await edit(world, "app:1.0", "app:1.1");
  const [specs, { File, Folder }] = [[world.spec("web")], world.versions().at(-1)!];
  const version = { File, ...(Folder && { Folder }), Warnings: [], Output: "" };
  world.change((tx) => {
    const context = { tx, nowMs: tx.nowMs, newId: () => "restored", managers: [] } as never;
    stackRestorer.drop(tx, "shop");
    stackRestorer.revive(context, "shop", "dora", { specs, version, data: [], past: [] });
  });
  assert.match(await world.refused("up"), REFUSED);
});

Deno.test("a commit does not start the older image either", async () => {
  await using world = new World();
  await world.commit({ "compose.yaml": FILE });
  await edit(world, "app:1.0", "app:1.1");
  await assert.rejects(world.commit({ "compose.yaml": FILE }), /still name the older app:1.0/);
  assert.equal(image(world), "app:1.1");
});

Deno.test("a terminal and the editor are offered the safe update if there is data", async () => {
  await using world = await running();
  const plan = async (File: string) => await world.ask("POST", `${STACK}/plan`, { File });
  const { File } = await world.editor();
  assert.deepEqual((await plan(File.replace("1.0", "1.1"))).NewImages, ["shop_web"]);
  assert.equal((await plan(File.replace("A=1", "A=2"))).NewImages, undefined);

  world.write({ "compose.yaml": FILE.replace("1.0", "1.1") });
  assert.match(await world.refused("up", { types: "what?\n" }), /A safe update \(--safe\)/);
  await world.fleet("up", { types: "n\n" });
  assert.equal(image(world), "app:1.1");
  const later = (text: string) => text.replace("1.1", "1.2");
  const text = await world.fleet("stack edit -d shop", { types: "\ny\n", edit: later });
  assert.match(text, /Checkpoint[^]*does not change the files in .*shop: fleet up/);
  assert.equal(updateJobOf(world.store, "shop")?.Step, "prepare");

  await using stateless = await running({ "compose.yaml": "services: {web: {image: 'app:1'}}" });
  stateless.write({ "compose.yaml": "services: {web: {image: 'app:2'}}" });
  assert.doesNotMatch(await stateless.fleet("up", { types: "?\n" }), /safe/);
});

Deno.test("backup, restore and update with a stack's name point to the stack's commands", async () => {
  await using world = await running();
  const backup = await world.refused("backup shop", { types: "n\n" });
  assert.match(backup, /without any data of the stack shop.*fleet stack backup shop/);
  assert.match((await world.run("backup -q shop")).text, /fleet stack backup shop/);
  assert.doesNotMatch((await world.run("backup other")).text, /fleet stack backup/);
  assert.match(await world.refused("restore shop"), /use fleet stack restore shop/);
  assert.match(await world.refused("update shop"), /use fleet stack update shop/);
});

Deno.test("a compose file that no manager has checked is neither read nor written", async () => {
  await using world = await running();
  const Value = "services: {x: {provider: {type: program}}}\n";
  const kept = await world.editor();
  const Project = { Variables: [], Files: [{ Name: "compose.override.yaml", Value }] };
  await world.deploy({ ...kept, File: kept.File.replace("A=1", "A=2"), Project }, "dora");
  assert.doesNotMatch(await world.fleet("up", { types: "y\ny\n" }), /Running program/);
  assert.match(onDisk(world), /A=2/);
  assert.throws(() => onDisk(world, "compose.override.yaml"));
});
