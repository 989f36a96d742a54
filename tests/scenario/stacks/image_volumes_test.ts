/** A path that the image declares as `VOLUME` gets a volume only if nothing else is mounted there. */
import assert from "node:assert/strict";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { copyIds } from "@/src/model/project_files/originals.ts";
import { World } from "./world.ts";

const PATH = "/var/lib/pg";

function project(keys: string): Record<string, string> {
  const file = `services: {db: {image: "postgres:17", ${keys}}}
secrets: {key: {file: ./key}}
configs: {page: {file: ./key}}
volumes: {rows: {}}`;
  return { "compose.yaml": file, "conf/a": "1", key: "1" };
}

const volumesOf = (world: World): (string | undefined)[] =>
  mountsOf(world.spec("db")).filter(({ Type }) => Type === "volume").map(({ Source }) => Source);

const OTHER_MOUNTS = [
  `volumes: ["./conf:${PATH}:ro"]`,
  `volumes: ["./conf/:${PATH}/:ro"]`,
  `volumes: ["./key:${PATH}:ro"]`,
  `volumes: ["./conf:${PATH}/"]`,
  `tmpfs: ["${PATH}/"]`,
  `tmpfs: ["${PATH}:uid=70"]`,
  `tmpfs: ["${PATH}/:uid=70"]`,
  `secrets: [{source: key, target: ${PATH}}]`,
  `configs: [{source: page, target: ${PATH}/}]`,
];

Deno.test("a mount, tmpfs, secret or config takes the place of the image's volume", async (t) => {
  for (const keys of OTHER_MOUNTS) {
    await t.step(keys, async () => {
      await using world = new World();
      const volumesAfter = async (keys: string) => {
        world.write(project(keys));
        await world.fleet("up");
        return volumesOf(world);
      };
      assert.deepEqual(await volumesAfter(keys), []);
      assert.deepEqual(await volumesAfter(""), ["shop_db.var.lib.pg"]);
      assert.deepEqual(await volumesAfter(keys), []);
    });
  }
});

Deno.test("the plan says where the data stays when a project's folder covers it", async () => {
  await using world = new World();
  world.write(project(""));
  await world.fleet("up");
  world.write(project(`volumes: ["./conf:${PATH}:ro"]`));
  assert.match(await world.fleet("up"), /what it had there stays in volume shop_db.var.lib.pg/);
});

Deno.test("as with Compose, a volume hides a secret at its path, and a secret hides a config", async () => {
  await using world = new World();
  const secret = `secrets: [{source: key, target: ${PATH}}]`;
  const config = `configs: [{source: page, target: ${PATH}}]`;
  const namesAfter = async (keys: string) => {
    world.write(project(keys));
    await world.fleet("up");
    const { Secrets = [], Configs = [] } = world.container("db");
    return [...Secrets.map((use) => use.SecretName), ...Configs.map((use) => use.ConfigName)];
  };
  assert.deepEqual(await namesAfter(`${secret}, ${config}`), ["shop_key"]);
  assert.deepEqual(await namesAfter(`${secret}, ${config}, volumes: ["rows:${PATH}"]`), []);
  assert.deepEqual(await namesAfter(`${secret}, volumes: ["./conf:${PATH}:ro"]`), [
    "shop_file.1.conf.0",
  ]);
  const CopyID = copyIds(world.container("db")).get(PATH);
  const originals = world.services()[0]!.Originals!.Files.filter((file) => file.CopyID === CopyID);
  assert.deepEqual(originals.map(({ Source }) => Source), [`${world.root}/shop/conf`]);
});
