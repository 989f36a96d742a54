import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash, randomBytes } from "node:crypto";
import { gzipSync } from "node:zlib";
import { layerArchive } from "./layer_archive.ts";

const raw = (text: string) => ({ type: 2, payload: btoa(text) });
const file = (name: string, size: number) => ({ type: 1, name, size });

/**
 * Creates a folder for a layer's files, and a function `rebuild` that rebuilds the layer's archive.
 * The `expected` argument of `rebuild` is the content that the archive should have.
 */
async function world() {
  const root = await Deno.makeTempDir();
  const folder = `${root}/diff`;
  await Deno.mkdir(folder);
  async function rebuild(parts: readonly object[], expected: Uint8Array | string) {
    const outline = `${root}/tar-split.json.gz`;
    await Deno.writeFile(outline, gzipSync(parts.map((it) => `${JSON.stringify(it)}\n`).join("")));
    const id = `sha256:${createHash("sha256").update(expected).digest("hex")}`;
    const pieces = [];
    for await (const piece of layerArchive({ id, outline, folder })) pieces.push(piece.slice());
    return Buffer.concat(pieces);
  }
  return {
    root,
    folder,
    rebuild,
    [Symbol.dispose]: () => Deno.removeSync(root, { recursive: true }),
  };
}

Deno.test("an archive is rebuilt from raw bytes and files, in the outline's order", async () => {
  using given = await world();
  const large = randomBytes(700_000);
  await Deno.writeFile(`${given.folder}/größe`, large);
  const parts = [raw("head"), file("./größe", large.length), file(".wh.gone", 0), raw("end")];
  const expected = Buffer.concat([Buffer.from("head"), large, Buffer.from("end")]);
  assert(expected.equals(await given.rebuild(parts, expected)));
});

Deno.test("a file that was changed or shortened fails the archive", async () => {
  using given = await world();
  await Deno.writeTextFile(`${given.folder}/a`, "new");
  await assert.rejects(given.rebuild([file("a", 3)], "old"), /do not match layer sha256:/);
  await assert.rejects(given.rebuild([file("a", 4)], "new!"), /has fewer than 4 bytes/);
});

Deno.test("files outside the layer's folder are not read, even if the digest would match", async () => {
  using given = await world();
  await Deno.writeTextFile(`${given.root}/secret`, "host");
  await Deno.symlink(given.root, `${given.folder}/link`);
  for (const name of ["../secret", "link/secret"]) {
    await assert.rejects(given.rebuild([file(name, 4)], "host"), /is not a file in/);
  }
});
