/** Mounts and takeovers mean the same, whichever way the stack is deployed next. */
import assert from "node:assert/strict";
import { entriesOfCopy, packedMounts } from "@/src/model/project_files/packed_files.ts";
import { World } from "./world.ts";

const app = (mount: string) => ({
  "compose.yaml": `services:\n  app: {image: "app:1", volumes: ["${mount}"]}\n`,
});
const REMOTE = { remote: true };
const takeover = (Service: string, Volumes: Record<string, string>) => ({
  Containers: [{ Service, Image: "other", ImageID: "x" }],
  ...{ Networks: [], Subnets: [], Volumes: { [Service]: Volumes } },
});

Deno.test("a takeover keeps the image's volume of a service with volumes_from", async () => {
  await using world = new World();
  const File = `services: {files: {image: app}, db: {image: "postgres:17", volumes_from: [files]}}
x-fleet-rules: compose`;
  const Takeover = takeover("shop_db", { "/var/lib/pg": "of-compose" });
  await world.deploy({ File, Takeover: { ...Takeover, Containers: [] } });
  assert.equal(world.mount("db", "/var/lib/pg")?.Source, "of-compose");
});

Deno.test("a takeover keeps Compose's volume, although fleet has run the project before", async () => {
  await using world = new World();
  world.write({ "compose.yaml": 'services: {db: {image: "postgres:17"}}' });
  await world.fleet("up");
  await world.fleet("down");
  const Takeover = { ...takeover("shop_db", { "/var/lib/pg": "of-compose" }), Containers: [] };
  await world.deploy({ ...await world.editor(), Takeover });
  assert.equal(world.mount("db", "/var/lib/pg")?.Source, "of-compose");
});

Deno.test("a folder that the cluster has forgotten is not created again for another machine", async () => {
  await using world = new World();
  world.write({ ...app("./data:/d"), "data/row": "1" });
  await world.fleet("up");
  const id = world.mount("app", "/d")!.Source!;
  await world.fleet("down");
  world.store.apply(world.store.index + 1, [{ op: "remove", table: "volume", id }]);
  await world.fleet("up", REMOTE);
  assert.equal(world.mount("app", "/d")?.Source, "/var/lib/fleet-stacks/shop/data");
});

for (const mount of ["~/run/app.sock:/s", "../data/{{.Task.Slot}}:/d", "./{{.Task.Slot}}:/d:ro"]) {
  Deno.test(`the mount ${mount} is deployed, and an edit keeps it`, async () => {
    await using world = new World();
    world.write(app(mount));
    await world.fleet("up");
    assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
  });
}

Deno.test("an edit keeps the mount of a folder that has only a placeholder", async () => {
  await using world = new World();
  world.write({ ...app("./e:/e:ro"), "e/.gitkeep": "" });
  await world.fleet("up", REMOTE);
  assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
});

Deno.test("after down and an edit, fleet up changes nothing", async () => {
  await using world = new World();
  world.write(app("/srv/data:/d"));
  await world.fleet("up", REMOTE);
  await world.fleet("down");
  await world.deploy(await world.editor());
  assert.match(await world.fleet("up", REMOTE), /Stack shop is unchanged/);
});

Deno.test("a file that the editor has added to a project can be changed there again", async () => {
  await using world = new World();
  world.write(app("./data:/d"));
  await world.fleet("up");
  const { File } = await world.editor();
  for (const Value of ["one", "two"]) {
    const { Services } = await world.deploy({
      File: File.replace('"./data:/d"', '"./data:/d", "./a.conf:/a:ro"'),
      Project: { Variables: [], Files: [{ Name: "a.conf", Value }] },
    });
    assert.ok(Services[0]!.Changed, Value);
  }
});

const PHP = {
  "compose.yaml": `services:
  php: {image: "app:1", volumes: ["./src:/src:ro", "./src/var/up:/src/var/up"]}
  web: {image: "app:1", volumes: ["./src:/www:ro"]}`,
  "src/index.php": "code",
};

/** The paths in the service's copy at `target`. */
function copied(world: World, key: string, target: string): string[] {
  const ids = packedMounts(world.container(key)).get(target) ?? [];
  const data = ids.map((id) => world.store.get("secret", id)!.Spec.Data).join("");
  return data ? entriesOfCopy(data, true).map(({ path }) => path) : [];
}

for (const place of [{}, REMOTE]) {
  Deno.test(`a read-only folder travels without the data inside, ${JSON.stringify(place)}`, async () => {
    await using world = new World();
    world.write(PHP);
    await world.fleet("up", place);
    const { Source, ReadOnly } = world.mount("php", "/src/var/up")!;
    const reader = world.mount("web", "/www/var/up");
    assert.deepEqual([Boolean(ReadOnly), reader?.Source, reader?.ReadOnly], [false, Source, true]);
    assert.deepEqual(copied(world, "web", "/www"), ["", "index.php", "var", "var/up"]);
    assert.equal(world.mount("php", "/src"), undefined);
    assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
    if (place === REMOTE) return;
    const before = world.services();
    world.write({ "src/var/up/film": "x".repeat(5_000_000) });
    await world.fleet("up");
    assert.deepEqual(world.services(), before);
  });
}

Deno.test("a read-only folder stays in place around a writable file", async () => {
  await using world = new World();
  world.write({ ...PHP, "src/var/up": "a file" });
  await world.fleet("up");
  assert.equal(world.mount("web", "/www")?.Source, `${world.root}/shop/src`);
});

Deno.test("an absolute path in the project travels if it is read-only, and the project is on a node", async () => {
  const travels = async (mode: string, place = {}) => {
    await using world = new World();
    world.write({ ...app(`${world.root}/shop/html:/html${mode}`), "html/a": "page" });
    await world.fleet("up", place);
    assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
    return copied(world, "app", "/html").includes("a");
  };
  assert.deepEqual([await travels(":ro"), await travels(""), await travels(":ro", REMOTE)], [
    true,
    false,
    false,
  ]);
});
