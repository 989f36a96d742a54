import assert from "node:assert/strict";
import { pack, unpack } from "../../model/packed_files.ts";
import type { PackedEntry } from "../../model/packed_files.ts";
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
    const { skipped } = await deliverFiles(folder, files("abe", "2"), delivered);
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
