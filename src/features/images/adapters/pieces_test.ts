import assert from "node:assert/strict";
import { largePieces } from "./pieces.ts";

async function* source(texts: string[], failure?: Error) {
  for (const text of texts) yield new TextEncoder().encode(text);
  if (failure) throw failure;
}

async function read(pieces: AsyncIterable<Uint8Array>, into: string[] = []) {
  for await (const piece of largePieces(pieces, 4)) into.push(new TextDecoder().decode(piece));
  return into;
}

Deno.test("small pieces are joined, and large ones are split", async () => {
  assert.deepEqual(await read(source(["a", "", "bc", "defghijkl", "m"])), [
    "abcd",
    "efgh",
    "ijkl",
    "m",
  ]);
  assert.deepEqual(await read(source(["abcd"])), ["abcd"]);
  assert.deepEqual(await read(source([])), []);
});

Deno.test("the bytes before a failure arrive, so that an upload can continue after them", async () => {
  const got: string[] = [];
  await assert.rejects(read(source(["abc", "def"], new Error("cut")), got), /cut/);
  assert.deepEqual(got, ["abcd", "ef"]);
});
