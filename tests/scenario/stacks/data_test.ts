/** A service finds its data again, whatever has happened to its stack. */
import assert from "node:assert/strict";
import { labelMark } from "@/src/model/data/volume.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { World } from "./world.ts";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";

const PG = "/var/lib/pg";
const db = (keys = "", rest = "") => ({
  "compose.yaml": `services:\n  db: {image: "postgres:17", ${keys}}\n${rest}`,
});
const app = (path: string, keys = "") => ({
  "compose.yaml": `services:\n  app: {image: "app:1", volumes: ["${path}:/d"], ${keys}}\n`,
});

/** A stack whose database has written to its image's volume, in its second version. */
async function withDatabase() {
  const world = new World();
  world.write(db());
  await world.fleet("up");
  world.write(db("environment: [A=2]"));
  await world.fleet("up");
  const volume = world.mount("db", PG)?.Source;
  assert.ok(volume);
  return { world, volume, [Symbol.asyncDispose]: () => world[Symbol.asyncDispose]() };
}

const RETURNS: Readonly<Record<string, (world: World) => Promise<unknown>>> = {
  "fleet up": (world) => world.fleet("up"),
  "a rollback": (world) => world.fleet("stack rollback -y shop"),
  "fleet stack deploy": (world) => world.fleet("stack deploy shop"),
  "fleet stack deploy by Swarm's rules": (world) => world.fleet("stack deploy --rules swarm shop"),
  "the editor": async (world) => await world.deploy(await world.editor()),
  "a deployer's rollback": (world) => world.fleet("stack rollback -y shop", { as: "dora" }),
};

for (const [name, comeBack] of Object.entries(RETURNS)) {
  Deno.test(`after fleet down, ${name} finds the volume of an image`, async () => {
    await using made = await withDatabase();
    await made.world.fleet("down");
    await comeBack(made.world);
    assert.equal(made.world.mount("db", PG)?.Source, made.volume);
  });
}

Deno.test("a rollback over a version with a named volume returns to the image's volume", async () => {
  await using made = await withDatabase();
  const { world, volume } = made;
  world.write(db(`volumes: ["rows:${PG}"]`, "volumes: {rows: }"));
  assert.match(await world.fleet("up"), /is now .*shop_rows; what it had there stays in/);
  assert.match(await world.fleet("stack rollback -y shop"), /stays in .*shop_rows/);
  assert.equal(world.mount("db", PG)?.Source, volume);
});

Deno.test("a rollback from a folder to a volume says where the newer data stays", async () => {
  await using made = await withDatabase();
  const { world } = made;
  world.write(db(`volumes: ["./rows:${PG}"]`));
  await world.fleet("up");
  assert.match(await world.fleet("stack rollback -y shop"), /had there stays in .*shop\/rows/);
});

Deno.test("the removal of a renamed service names the anonymous volume that stays", async () => {
  await using made = await withDatabase();
  const { world, volume } = made;
  world.write({ "compose.yaml": db()["compose.yaml"].replace("db:", "store:") });
  assert.ok((await world.fleet("up --remove-orphans")).includes(`stays in volume ${volume}`));
});

Deno.test("a service that was removed from the file gets its volume back", async () => {
  await using made = await withDatabase();
  const { world, volume } = made;
  world.write(app("./data"));
  await world.fleet("up --remove-orphans");
  await world.fleet("stack rollback -y shop");
  assert.equal(world.mount("db", PG)?.Source, volume);
});

/** A project in `live/shop` whose service has written to `./data`, in its second version. */
async function withFolder(path = "./data"): Promise<World> {
  const world = new World();
  for (const keys of ["", "environment: [A=2]"]) {
    world.write(app(path, keys), "live/shop");
    await world.fleet("up", LIVE);
    world.write({ [`${path}/table`]: "row" }, "live/shop");
  }
  assert.equal(folderOf(world), "live/shop" + path.slice(1));
  return world;
}

const [LIVE, MOVED, TRIAL] = [{ at: "live/shop" }, { at: "moved/shop" }, { at: "trial/shop" }];
const folderOf = (world: World) => world.mount("app", "/d")?.Source?.replace(`${world.root}/`, "");
const rename = ({ root }: World) => Deno.renameSync(`${root}/live`, `${root}/moved`);

for (const isDown of [false, true]) {
  const when = isDown ? "after fleet down" : "while it runs";

  Deno.test(`a rollback follows a folder that was renamed ${when}`, async () => {
    await using world = await withFolder();
    if (isDown) await world.fleet("down", LIVE);
    rename(world);
    await world.fleet("up", MOVED);
    assert.equal(folderOf(world), "moved/shop/data");
    await world.fleet("stack rollback -y --to 1 shop", MOVED);
    assert.equal(folderOf(world), "moved/shop/data");
    assert.deepEqual(world.container("app").Env ?? [], []);
  });

  Deno.test(`a rollback never creates a folder that was renamed ${when}`, async () => {
    await using world = await withFolder();
    if (isDown) await world.fleet("down", LIVE);
    rename(world);
    await world.fleet("stack rollback -y shop", MOVED);
    assert.ok(!world.mount("app", "/d")!.BindOptions?.CreateMountpoint);
  });
}

Deno.test("a copy of a running project is refused, with the names of both folders", async () => {
  await using world = await withFolder();
  for (const more of [{}, { "data/table": "copy" }]) {
    world.write({ ...app("./data"), ...more }, TRIAL.at);
    for (const line of ["up --dry-run", "up"]) {
      assert.match(await world.refused(line, TRIAL), /live\/shop\/data.*trial\/shop\/data/);
    }
  }
});

Deno.test("after fleet down, each copy of a project has its own folder", async () => {
  await using world = await withFolder();
  await world.fleet("down", LIVE);
  world.write(app("./data"), TRIAL.at);
  assert.match(await world.fleet("up -y", TRIAL), /live\/shop\/data stays as it is/);
  assert.equal(folderOf(world), "trial/shop/data");
  await world.fleet("down", TRIAL);
  await world.fleet("up -y", LIVE);
  assert.equal(folderOf(world), "live/shop/data");
});

Deno.test("a path that only ends like the old one is another folder", async () => {
  await using world = await withFolder("./old/data");
  world.write(app("./data", "environment: [A=2]"), LIVE.at);
  assert.match(await world.fleet("up", LIVE), /Updating service shop_app/);
  assert.equal(folderOf(world), "live/shop/data");
  await world.fleet("stack rollback -y shop", LIVE);
  assert.equal(folderOf(world), "live/shop/old/data");
});

Deno.test("a deployment from a laptop or the editor keeps the folder on the node", async () => {
  await using world = await withFolder();
  world.write(app("./data", "environment: [A=3]"), "laptop/shop");
  await world.fleet("up", { at: "laptop/shop", remote: true });
  assert.equal(folderOf(world), "live/shop/data");
  await world.fleet("down", LIVE);
  await world.deploy(await world.editor());
  assert.equal(folderOf(world), "live/shop/data");
});

Deno.test("the plan names the files that a fresh clone lacks", async () => {
  await using world = new World();
  const files = { ...app("./uploads"), "uploads/logo.png": "logo" };
  world.write({ ...files, "uploads/photo.jpg": "photo" });
  await world.fleet("up", { remote: true });
  assert.equal(folderOf(world), `${STACKS_FOLDER}/shop/uploads`);
  assert.doesNotMatch(await world.fleet("up", { remote: true }), /removes/);
  world.write(files, "clone/shop");
  const clone = { at: "clone/shop", remote: true };
  const warning = /\.\/uploads: the deployment removes "photo.jpg"; the node moves the old files/;
  assert.match(await world.fleet("up --dry-run", clone), warning);
  await world.fleet("down", clone);
  assert.match(await world.fleet("up", clone), warning);
  assert.match(world.versions().at(-1)!.Warnings.join(), warning);
  assert.doesNotMatch(await world.fleet("up", clone), /removes/);
});

Deno.test("a rollback names the files that have come since", async () => {
  await using world = new World();
  for (const name of ["logo.png", "photo.jpg"]) {
    world.write({ ...app("./uploads"), [`uploads/${name}`]: name });
    await world.fleet("up", { remote: true });
  }
  assert.match(await world.fleet("stack rollback -y shop"), /removes "photo.jpg"/);
});

Deno.test("an external volume must exist", async () => {
  await using world = new World();
  const File = `${app("ledger")["compose.yaml"]}volumes: {ledger: {external: true}}`;
  const sentence = /no node has the external volume ledger/;
  world.write({ "compose.yaml": File });
  for (const line of ["up --dry-run", "up"]) assert.match(await world.refused(line), sentence);
  await assert.rejects(world.deploy({ File: `${File}\nx-fleet-rules: compose` }), sentence);
  world.volumes.push("ledger");
  await world.fleet("up");
  assert.equal(world.mount("app", "/d")?.Source, "ledger");
});

Deno.test("a volume's changed label is named at each deployment, also after a down", async () => {
  await using world = new World({ hasDisk: true });
  const write = (tier: string) =>
    world.write({
      "compose.yaml": `services: {db: {image: "postgres:17", volumes: ["rows:/rows"]}}
volumes: {rows: {labels: {tier: ${tier}}}}`,
    });
  write("fast");
  await world.fleet("up");
  const labels = [labelMark(["tier", "fast"])];
  world.disk.set("shop_rows", { ...world.disk.get("shop_rows")!, labels });
  assert.doesNotMatch(await world.fleet("up"), /labels/);
  write("slow");
  for (const before of ["ps", "down"]) {
    await world.fleet(before);
    assert.match(await world.fleet("up"), /shop_rows keeps its data and its labels, .* in tier:/);
  }
});

Deno.test("an app has the data of its file's services, even if they are down or inactive", async () => {
  await using world = new World({ hasDisk: true });
  const file = (...names: string[]) => ({
    "compose.yaml": `volumes: {a: , b: , c: }\nservices:\n` +
      names.map((name) =>
        `  ${name}: {image: "app:1", volumes: ["${name}:/d"], profiles: [${
          name === "b" ? "x" : ""
        }]}\n`
      ).join(""),
  });
  const data = () => stackDatasets(world.store, "shop").map(({ name }) => name);
  world.write(file("a", "b", "c"));
  await world.fleet("up --profile x");
  await world.fleet("down");
  await world.fleet("up a");
  assert.deepEqual(data(), ["shop_a", "shop_b", "shop_c"]);
  world.write(file("a", "b"));
  await world.fleet("up");
  assert.deepEqual(data(), ["shop_a", "shop_b"]);
  await world.fleet("down");
  assert.deepEqual(data(), ["shop_a", "shop_b"]);
});
