/** The command and the key `x-standby` turn an app's standby on and off. */
import assert from "node:assert/strict";
import { SHOP, shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";
import { STACK, World } from "./world.ts";

const SERVICES = `services: {db: {image: "app:1", volumes: ["db:/db"]}}\nvolumes: {db: {}}\n`;
const fileWith = (key: string) => ({ "compose.yaml": `x-standby: ${key}\n${SERVICES}` });
const PLAIN = { "compose.yaml": SERVICES };
const DEFAULTS = { EveryMs: 60_000, IsEager: true, TakeOverMs: 33_000 };
const FROM_FILE = { ...DEFAULTS, IsFromFile: true };

const standby = ({ store }: Pick<World, "store">) => store.get("stack", "shop")?.Standby;

async function up(world: World, files: Record<string, string>, as = "root"): Promise<string> {
  world.write(files);
  return await world.fleet("up", { as });
}

Deno.test("the command takes the folder's app, says what prevents it, and can end it", async () => {
  await using world = new World();
  await up(world, PLAIN);
  const { code, text } = await world.run("stack standby");
  assert.equal(code, 1);
  assert.match(text, /standby of shop is not ready:\n {2}the cluster has no second machine/);
  assert.deepEqual(standby(world), DEFAULTS);
  await world.fleet("stack standby -d --all --every 5m");
  await world.fleet("stack standby -d --failover 0 shop");
  assert.deepEqual(standby(world), { EveryMs: 300_000, TakeOverMs: 0 });
  assert.match(await world.refused("stack standby --every 5s"), /every: at least 10s/);
  assert.match(await world.refused("stack standby blog"), /there is no stack blog/);
  assert.match(await world.refused("volume update --copies 1 shop_db"), /the standby of shop/);
  await world.fleet("stack standby --off --all");
  assert.deepEqual(await world.ask("GET", `${STACK}/standby`), { State: "off" });
});

Deno.test("a file without the key ends the file's standby, but not the command's", async () => {
  await using world = new World();
  await up(world, fileWith("true"));
  assert.deepEqual(standby(world), FROM_FILE);
  assert.match(await world.fleet("stack standby --off"), /its next deployment applies again/);
  await world.fleet("up");
  assert.deepEqual(standby(world), FROM_FILE);
  await up(world, PLAIN);
  assert.equal(standby(world), undefined);
  await world.fleet("stack standby -d");
  await world.fleet("down");
  await world.fleet("up");
  assert.deepEqual(standby(world), DEFAULTS);
  await up(world, fileWith("false"));
  assert.equal(standby(world), undefined);
});

Deno.test("the key comes through Git, an edit and a rollback", async () => {
  await using world = new World();
  await world.commit(fileWith("{every: 2m, failover: 0}"));
  const first = { EveryMs: 120_000, TakeOverMs: 0, IsFromFile: true };
  assert.deepEqual(standby(world), first);
  const shown = await world.editor();
  await world.deploy({ ...shown, File: shown.File!.replace("2m", "3m") });
  assert.equal(standby(world)?.EveryMs, 180_000);
  await world.fleet("stack rollback --yes shop");
  assert.deepEqual(standby(world), first);
});

Deno.test("the key takes variables, which an edit still has", async () => {
  await using world = new World();
  assert.match(await up(world, fileWith('{image: "${UNSET:?}"}')), /x-standby is ignored/);
  await up(world, { ...fileWith("${READY}"), ".env": "READY=true\n" });
  assert.deepEqual(standby(world), FROM_FILE);
  const times = fileWith('{every: "${EVERY:?}", failover: "${UNSET:-}"}');
  await up(world, { ...times, ".env": "EVERY=2m\n" });
  const shown = await world.editor();
  await world.deploy({ ...shown, File: shown.File!.replace("app:1", "app:2") });
  assert.deepEqual(standby(world), { EveryMs: 120_000, TakeOverMs: 33_000, IsFromFile: true });
});

Deno.test("a dry run says what happens to the standby", async () => {
  await using world = new World();
  const plan = async (files: Record<string, string>) => {
    world.write(files);
    const text = await world.fleet("up --dry-run");
    return /^standby: .*(\n {4}.*)?/m.exec(text)?.[0];
  };
  assert.equal(
    await plan(fileWith("true")),
    "standby: is set up on another machine\n    copies the data every 10s to 1m0s, and fails over after 33s",
  );
  assert.equal(standby(world), undefined);
  assert.equal(await plan(fileWith("false")), undefined);
  await up(world, fileWith("true"));
  assert.equal(await plan(fileWith("true")), "standby: no change");
  assert.match((await plan(fileWith("{failover: 0}")))!, /other times\n.*failover to you/);
  assert.equal(await plan(PLAIN), "standby: ends");
  await up(world, PLAIN);
  await world.fleet("stack standby -d");
  assert.equal(await plan(PLAIN), undefined);
  assert.equal(await plan(fileWith("false")), "standby: ends");
});

Deno.test("a restore brings back the standby of the backup's file", async () => {
  using world = await stackDataWorld();
  await world.deploy(JSON.stringify({ ...JSON.parse(shopFile()), "x-standby": true }));
  await world.ask(`${SHOP}/backup`, {});
  await world.deploy();
  assert.equal(standby(world), undefined);
  await world.ask(`${SHOP}/restore`, {});
  assert.deepEqual(standby(world), FROM_FILE);
});

Deno.test("a wrong value is refused, and a key that is a file's own anchor is not", async () => {
  await using world = new World();
  for (const key of ["sure", "{every: 9s}", "{failover: soon}", "[1]"]) {
    world.write(fileWith(key));
    assert.match(await world.refused("up"), /x-standby: /);
  }
  assert.match(await up(world, fileWith("&base {image: db}")), /x-standby is ignored/);
  assert.equal(standby(world), undefined);
});

Deno.test("a deployer changes no standby, by command or by file", async () => {
  await using world = new World();
  assert.match(await up(world, fileWith("true"), "sam"), /an administrator must deploy it/);
  assert.equal(standby(world), undefined);
  await world.refused("stack standby -d shop", { as: "sam" });
  await world.fleet("up");
  assert.deepEqual(world.versions().at(-1)!.Standby, { Switch: "on", ...DEFAULTS });
  assert.doesNotMatch(await world.fleet("up", { as: "sam" }), /administrator/);
  await up(world, PLAIN, "sam");
  await world.refused("stack standby --off shop", { as: "sam" });
  assert.deepEqual(standby(world), FROM_FILE);
});
