import assert from "node:assert/strict";
import { concatBytes } from "../../base/concat_bytes.ts";
import { type TarItem, writeTar } from "../../base/tar_stream.ts";
import { saveArchive } from "./save_archive.ts";

const facts = { mode: 0o755, uid: Deno.uid()!, gid: Deno.gid()!, mtime: 1, size: 0, body: [] };
const folder = (path: string): TarItem => ({ ...facts, path, type: "folder" });
const link = (path: string, target: string): TarItem => ({ ...facts, path, type: "link", target });
const file = (path: string): TarItem => (
  { ...facts, path, type: "file", size: 600, body: [new Uint8Array(600)] }
);

Deno.test("an archive writes nothing outside its folder, and nothing at all if it is cut short", async () => {
  const root = await Deno.makeTempDir();
  const save = (archive: AsyncIterable<Uint8Array>) => saveArchive(archive, `${root}/to`, "top");
  for (
    const items of [
      [folder("top"), file("top/../../x")],
      [folder("top"), link("top/out", root), file("top/out/x")],
      [link("top", root), file("top/x")],
      [folder("top"), link("top/x", `${root}/x`), file("top/x")],
    ]
  ) await assert.rejects(save(writeTar(items)), /unsafe path|exists/);
  const whole = concatBytes(await Array.fromAsync(writeTar([folder("top"), file("top/x")])));
  for (const missing of [1_024, 1_800]) {
    await assert.rejects(save(ReadableStream.from([whole.slice(0, -missing)])), /ended early/);
  }
  const namesIn = (path: string) => [...Deno.readDirSync(path)].map(({ name }) => name);
  assert.deepEqual([namesIn(root), namesIn(`${root}/to`)], [["to"], []]);
  assert.equal(await save(ReadableStream.from([whole])), 1);
  await Deno.remove(root, { recursive: true });
});

Deno.test("a name in Latin-1 and the same name in UTF-8 stay two files", async () => {
  const root = await Deno.makeTempDir();
  try {
    const archive = writeTar([folder("top"), file("top/\xe4"), file("top/\xc3\xa4")]);
    assert.equal(await saveArchive(archive, `${root}/to`, "top"), 2);
    const { stdout } = await new Deno.Command("ls", { args: [`${root}/to/top`] }).output();
    assert.deepEqual(stdout.toHex().split("0a").sort(), ["", "c3a4", "e4"]);
  } finally {
    await Deno.remove(root, { recursive: true });
  }
});
