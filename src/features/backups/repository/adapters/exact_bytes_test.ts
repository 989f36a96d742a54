import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { type ExactBytes, exactBytesOf, exactTags } from "./exact_bytes.ts";

/** Hashes hardly compress, so few of these links fill the tags. */
function links(count: number): ExactBytes {
  const paths = Array.from({ length: count }, (_, index) => `/data/${index}`);
  return new Map(paths.map((path) => [path, { target: `\xe4${hash("sha512", path)}` }]));
}

Deno.test("the tags bring back many entries, in whatever order restic lists them", async () => {
  const { tags, isComplete } = await exactTags(links(3_000));
  assert.ok(isComplete && tags.length > 1);
  assert.deepEqual(await exactBytesOf(tags.toReversed()), links(3_000));
});

Deno.test("the tags fit a command line, and keep a part of too many entries", async () => {
  const { tags, isComplete } = await exactTags(links(12_000));
  assert.equal(isComplete, false);
  assert.ok((await new Deno.Command("true", { args: [...tags] }).output()).success);
  assert.ok((await exactBytesOf(tags)).size > 7_000);
});

Deno.test("ordinary data gets no tag, and a broken tag gives no entry", async () => {
  assert.deepEqual(await exactTags(new Map()), { tags: [], isComplete: true });
  assert.equal((await exactBytesOf(["fleet-exact-0=AAAA"])).size, 0);
});
