import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { fastGzip } from "./fast_gzip.ts";

const MIB = 1024 * 1024;

async function packed(bytes: Uint8Array): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(fastGzip(inOnePiece(bytes))));
}

async function unpackedByGzip(bytes: Uint8Array): Promise<Uint8Array> {
  const path = await Deno.makeTempFile();
  await Deno.writeFile(path, bytes);
  const { success, stdout } = await new Deno.Command("gzip", { args: ["-dc", path] }).output();
  await Deno.remove(path);
  assert(success);
  return stdout;
}

Deno.test("text is compressed, noise does not grow, and gzip restores both", async () => {
  const bytes = Buffer.concat([randomBytes(2 * MIB), Buffer.alloc(3 * MIB + 5, "some text ")]);
  const result = await packed(bytes);
  assert(result.length < 2.1 * MIB, `${result.length} bytes`);
  assert(bytes.equals(await unpackedByGzip(result)));
});

Deno.test("no bytes give a valid gzip file", async () => {
  const result = await packed(new Uint8Array(0));
  assert.equal((await unpackedByGzip(result)).length, 0);
});
