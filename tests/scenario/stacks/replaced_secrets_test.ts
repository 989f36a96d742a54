/** Tests that nothing brings back a replaced secret, or undoes an edit without consent. */
import assert from "node:assert/strict";
import { fileWarnings } from "@/src/features/backups/restore/core/stack_restore_changes.ts";
import { fileWrites } from "@/src/features/backups/restore/core/state_writes.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import { STACK, World } from "./world.ts";

const FILE = `services:
  web: {image: "app:1", secrets: [key]}
  api: {image: "app:1"}
secrets: {key: {file: key.txt}}
`;
const DEPLOYMENTS = ["up", "compose up -d", "stack deploy -c compose.yaml shop"];
const LEAKED_FOLDER = { Path: "/shop", Home: "/", Contents: { "secret shop_key": btoa("leaked") } };
const secretOf = (world: World) => atob(world.store.byName("secret", "shop_key")!.Spec.Data!);

async function withUpdatedSecret(): Promise<World> {
  const world = new World({ hasDisk: true });
  world.write({ "compose.yaml": FILE, "key.txt": "leaked" });
  await world.fleet("up");
  await world.rotate("secret", "shop_key", "fresh", "ann");
  return world;
}

/** The data of the secret that the service's containers get. */
function mountedBy(world: World, key: string): string {
  const { Originals, Spec } = world.store.byName("service", `shop_${key}`)!;
  const container = Spec.TaskTemplate!.ContainerSpec!;
  const [original] = matchingOriginals(Originals, container);
  if (original) return Deno.readTextFileSync(original.Source);
  return atob(world.store.get("secret", container.Secrets![0]!.SecretID!)!.Spec.Data!);
}

Deno.test("no deployment brings back a replaced secret, also with --yes", async () => {
  await using world = await withUpdatedSecret();
  for (const line of [...DEPLOYMENTS, "up --yes", "up --dry-run"]) {
    assert.match(await world.fleet(line), /secret shop_key keeps its data/);
    assert.deepEqual([secretOf(world), mountedBy(world, "web")], ["fresh", "fresh"], line);
  }
  await world.rotate("secret", "shop_key", "leaked", "ann");
  assert.doesNotMatch(await world.fleet("up"), /keeps its data/);
});

Deno.test("a deployment asks before another value undoes secret update", async () => {
  await using world = await withUpdatedSecret();
  world.write({ "key.txt": "other" });
  for (const line of DEPLOYMENTS) {
    assert.match(await world.refused(line, { types: "n\n" }), /shop_key: ann has changed its data/);
    assert.match(await world.refused(line), /ann has changed its data[^]*add --yes/);
  }
  await world.fleet("up --yes");
  assert.equal(secretOf(world), "other");
});

Deno.test("a one-off container and a service's rollback get no replaced secret", async () => {
  await using world = await withUpdatedSecret();
  const Run = { Service: "web", Name: "once", Detach: true };
  const { Warnings } = await world.deploy({ File: FILE, Folder: LEAKED_FOLDER, Run });
  assert.match(Warnings.join(), /secret shop_key keeps its data/);
  assert.equal(mountedBy(world, "once"), "fresh");
  assert.match(await world.fleet("service rollback -d shop_web"), /shop_key keeps its present/);
  assert.equal(mountedBy(world, "web"), "fresh");
});

Deno.test("a restore brings back no replaced secret, and an eject refuses to", async () => {
  await using world = new World({ hasDisk: true });
  world.write({ "compose.yaml": FILE, "key.txt": "leaked" });
  await world.fleet("up");
  const saved = stateOf(world.store, "shop");
  await world.rotate("secret", "shop_key", "fresh", "ann");
  assert.deepEqual(fileWrites(world.store, "shop", saved), []);
  assert.match(fileWarnings(world.store, saved).join(), /shop_key keeps its present value/);
  await assert.rejects(
    world.ask("POST", `${STACK}/eject-plan`, {
      Deploy: { File: FILE, Folder: LEAKED_FOLDER },
      Mounts: [],
      Replicas: { shop_web: 1, shop_api: 1 },
    }),
    /Compose would use a replaced value of the secret shop_key/,
  );
});

Deno.test("a script undoes an edit in the cluster only with --yes", async () => {
  await using world = await withUpdatedSecret();
  world.write({ "key.txt": "fresh" });
  const edit = (text: string) => text.replace('api: {image: "app:1"', "$&, command: [edited]");
  await world.fleet("stack edit -y shop", { edit });
  for (const line of DEPLOYMENTS) {
    assert.match(await world.refused(line), /files here are behind[^]*add --yes/);
  }
  assert.deepEqual(world.container("api").Args, ["edited"]);
  await world.fleet("up --yes");
  assert.equal(world.container("api").Args, undefined);
});

Deno.test("a secret's update is remembered over other deployments and down", async () => {
  await using world = await withUpdatedSecret();
  await world.fleet("up api");
  await world.fleet("stack edit -y shop", { edit: (text) => `${text}# edited\n` });
  await world.fleet("down");
  await world.fleet("up -y");
  assert.equal(mountedBy(world, "web"), "fresh");
});

Deno.test("a commit brings back no replaced secret, but it can bring a new one", async () => {
  await using world = await withUpdatedSecret();
  const commit = (key: string, word: string) =>
    world.commit({
      "compose.yaml": FILE.replace("[key]", `[key], command: [${word}]`),
      "key.txt": key,
    });
  await commit("leaked", "first");
  assert.deepEqual([secretOf(world), world.container("web").Args], ["fresh", ["first"]]);
  const { Warnings } = await world.ask("GET", `${STACK}/versions/latest/record`);
  assert.match(Warnings.join(), /secret shop_key keeps its data/);
  for (const [key, expected] of [["leaked", "fresh"], ["newer", "newer"], ["leaked", "newer"]]) {
    await commit(key!, "second");
    assert.equal(secretOf(world), expected);
  }
  assert.doesNotMatch(JSON.stringify(await world.ask("GET", "/secrets")), /Replaced/);
});

Deno.test("the editor and a rollback keep a secret that a stored variable had", async () => {
  await using world = new World({ hasDisk: true });
  const file = FILE.replace("file: key.txt", "environment: KEY");
  world.write({ "compose.yaml": file, ".env": "KEY=leaked" });
  await world.fleet("up");
  await world.rotate("secret", "shop_key", "fresh", "ann");
  const edit = (text: string) => text.replace("[key]", "[key], command: [edited]");
  await world.fleet("stack edit -y shop", { edit });
  await world.deploy(await world.editor());
  await world.fleet("stack rollback -y shop");
  assert.equal(secretOf(world), "fresh");
});

Deno.test("a file that has taken up a secret's update raises no question", async () => {
  await using world = await withUpdatedSecret();
  for (const text of ["fresh", "later"]) {
    world.write({ "key.txt": text });
    assert.doesNotMatch(await world.fleet("up", { types: "n\n" }), /undoes/);
  }
  world.write({ "key.txt": "leaked" });
  assert.match(await world.fleet("up"), /shop_key keeps its data/);
  assert.match(await world.fleet("restart -q shop_web"), /shop_key differs from its file/);
  assert.equal(secretOf(world), "later");
});

Deno.test("a script deploys its next version after a rollback, but not the same one again", async () => {
  await using world = new World({ hasDisk: true });
  const write = (word: string) =>
    world.write({
      "compose.yaml": `services:\n  web:\n    image: app:1\n    command: [${word}]\n`,
    });
  for (const word of ["good", "broken"]) {
    write(word);
    await world.fleet("up");
  }
  await world.fleet("stack rollback -y shop");
  assert.match(await world.refused("up"), /add --yes/);
  write("mended");
  await world.fleet("up");
  assert.deepEqual(world.container("web").Args, ["mended"]);
});

Deno.test("a script removes a stack from a folder, and one from the editor only with --yes", async () => {
  await using world = await withUpdatedSecret();
  await world.fleet("stack rm shop");
  const File = 'services: {web: {image: "app:1"}}';
  await world.deploy({ File });
  await world.fleet("stack rm shop");
  await world.deploy({ File, FromEditor: true });
  assert.match(await world.refused("stack rm shop"), /Only the cluster has[^]*add --yes/);
  await world.fleet("stack rm --yes shop");
});

Deno.test("stack rm asks while the project's folder lacks an edit", async () => {
  for (const isSettled of [false, true]) {
    await using world = new World({ hasDisk: true });
    world.write({ "compose.yaml": FILE, "key.txt": "a" });
    await world.fleet("up");
    await world.fleet("stack edit -y shop", { edit: (text) => `${text}# edited\n` });
    assert.match(await world.refused("stack rm shop"), /Only the cluster has[^]*add --yes/);
    await world.fleet(isSettled ? "up --yes" : "stack rollback -y shop");
    await world.fleet("stack rm shop");
  }
});

Deno.test("a secret that a restart has brought from its file is nobody's update", async () => {
  await using world = new World();
  world.write({ "compose.yaml": FILE, "key.txt": "first" });
  await world.fleet("up");
  for (const [text, line] of [["second", "restart -q shop_web"], ["third", "up"]] as const) {
    world.write({ "key.txt": text });
    await world.fleet(line);
    assert.equal(secretOf(world), text);
  }
});
