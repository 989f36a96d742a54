import assert from "node:assert/strict";
import { pack, type PackedEntry, unpack } from "../../model/project_files/packed_files.ts";
import { deliverFiles } from "./deliver_files.ts";
import { examinePath } from "./project_files.ts";

const entry = (kind: PackedEntry["kind"], path: string, text = ""): PackedEntry => (
  {
    kind,
    path,
    mode: 0o750,
    uid: Deno.uid()!,
    gid: Deno.gid()!,
    bytes: new TextEncoder().encode(text),
  }
);
const TOP = entry("folder", "");

async function inFolder(body: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.realPath(await Deno.makeTempDir());
  await body(folder).finally(() => Deno.remove(folder, { recursive: true }));
}

Deno.test("a folder arrives as it was packed, and its links are not followed", () =>
  inFolder(async (folder) => {
    await Deno.writeTextFile(`${folder}/outside`, "private");
    const entries = [TOP, entry("file", "a", "1"), {
      ...entry("link", "b", "../outside"),
      mode: 0o777,
      uid: Deno.uid() || 1234,
    }];
    await deliverFiles(`${folder}/x`, entries);
    const { packed } = await examinePath(`${folder}/x`, Deno.readFile);
    assert.deepEqual(unpack(Uint8Array.fromBase64(packed!)), entries);
  }));

Deno.test("a delivery replaces and removes only files that the service has not changed", () =>
  inFolder(async (folder) => {
    const files = (
      names: string,
      text: string,
    ) => [TOP, ...[...names].map((name) => entry("file", name, text))];
    const { delivered } = await deliverFiles(folder, files("abcd", "1"));
    for (const name of "bde") await Deno.writeTextFile(`${folder}/${name}`, "own");
    const { skipped } = await deliverFiles(folder, files("abe", "2"), {
      files: delivered,
      aside: () => `${folder}/aside`,
    });
    const texts = [..."abcde"].map((name) =>
      Deno.readTextFile(`${folder}/${name}`).catch(() => "-")
    );
    assert.deepEqual(await Promise.all(texts), ["2", "own", "-", "own", "own"]);
    assert.deepEqual(skipped, [`${folder}/b`, `${folder}/e`]);
  }));

Deno.test("packed files reach nothing outside their folder", () =>
  inFolder(async (folder) => {
    const [link, inner] = [entry("link", "in", folder), entry("file", "in/a")];
    for (
      const bad of [[entry("link", "", folder)], [TOP, entry("folder", "..")], [TOP, link, inner]]
    ) {
      assert.throws(() => unpack(pack(bad)), /damaged/);
    }
    assert.equal(unpack(pack([{ ...entry("file", ""), mode: 0o4755 }]))[0]!.mode, 0o755);
    await deliverFiles(`${folder}/x`, [TOP, link]);
    await deliverFiles(`${folder}/x`, [TOP, entry("folder", "in"), inner]);
    assert.deepEqual([...Deno.readDirSync(folder)].map(({ name }) => name), ["x"]);
  }));

Deno.test("files are set aside on any file system, and no link is followed", async () => {
  for (const options of [{}, { dir: "/dev/shm" }]) {
    const aside = await Deno.realPath(await Deno.makeTempDir(options));
    await inFolder(async (folder) => {
      await Deno.mkdir(`${folder}/outside`);
      await Deno.writeTextFile(`${folder}/outside/a`, "1");
      const kept = [entry("file", "a", "1"), {
        ...entry("link", "b", "../outside/a"),
        mode: 0o777,
      }];
      const inner = [entry("folder", "in"), entry("file", "in/a", "1")];
      const { delivered } = await deliverFiles(`${folder}/x`, [TOP, ...kept, ...inner]);
      await Deno.remove(`${folder}/x/in`, { recursive: true });
      await Deno.symlink("../outside", `${folder}/x/in`);
      await deliverFiles(`${folder}/x`, [TOP], { files: delivered, aside: () => aside });
      const { packed } = await examinePath(aside, Deno.readFile);
      assert.deepEqual(unpack(Uint8Array.fromBase64(packed!)).slice(1), kept);
      assert.deepEqual([...Deno.readDirSync(`${folder}/x`)].map(({ name }) => name), ["in"]);
      assert.equal(await Deno.readTextFile(`${folder}/outside/a`), "1");
    }).finally(() => Deno.remove(aside, { recursive: true }));
  }
});

Deno.test("folders that are too deep neither travel nor arrive, and the deepest ones give way", () =>
  inFolder(async (folder) => {
    const paths = Array.from({ length: 65 }, (_, i) => "a/".repeat(i) + "a");
    const nested = [TOP, ...paths.map((path) => entry("folder", path))];
    await assert.rejects(deliverFiles(`${folder}/to`, nested), /more than 64 levels of folders/);
    assert.deepEqual([...Deno.readDirSync(folder)], []);
    const files = Array.from({ length: 200 }, (_, i) => entry("file", `${paths[62]}/${i}`));
    let turns = 0;
    const timer = setInterval(() => turns++);
    await deliverFiles(`${folder}/to`, [...nested.slice(0, -1), ...files])
      .finally(() => clearInterval(timer));
    assert.ok(turns > 0);
    const obstacle = async () => (await examinePath(`${folder}/to`, Deno.readFile)).obstacle;
    assert.equal(await obstacle(), undefined);
    await Deno.mkdir(`${folder}/to/${paths[64]}`);
    assert.equal(await obstacle(), "has more than 64 levels of folders");
  }));
