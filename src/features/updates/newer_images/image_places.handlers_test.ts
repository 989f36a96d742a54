import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { imageLines } from "@/src/core/stack/write/image_lines.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { changeText, type ServiceUpdates } from "./model/outdated.ts";
import { withFileLines } from "./image_places.handlers.ts";

const DB = {
  ...{ ID: "s1", Service: "shop_db", Stack: "shop", Image: "db:1" },
  Updates: [{ Kind: "tag", Image: "db:2", Step: "major", SeenAt: "", Change: { Value: "db:2" } }],
} satisfies ServiceUpdates;

function versionOf(File: string, files: Record<string, string> = {}): Version {
  const Files = Object.entries(files).map(([Name, Value]) => ({ Name, Value }));
  return { File, Project: { Variables: [], Files } } as unknown as Version;
}

async function advice(version: Version, reader = { imageLines }): Promise<string> {
  const [one] = await withFileLines([DB], new Map([["s1", { version, written: "db:1" }]]), reader);
  return changeText(one!.Updates[0]!.Change!);
}

Deno.test("a change names the variable or the line, unless several lines could be meant", async () => {
  assert.equal(
    await advice(versionOf('services:\r\n  db: {image: "db:${TAG:?set it}"}')),
    "set TAG=2 (line 2 of the compose file)",
  );
  const extending = "services:\n  db: {extends: {file: base.yml, service: a}}";
  const withBase = (more: string) =>
    advice(versionOf(extending, { "base.yml": `services:\n  a: &a {image: db:1}\n${more}` }));
  assert.equal(await withBase("  b: *a"), "write image: db:2 in line 2 of base.yml");
  assert.equal(await withBase("  b: {image: db:1}"), "write image: db:2 in the compose file");
});

Deno.test("a version is read once, and again only after a temporary failure", async () => {
  for (const [kind, expected] of [["unavailable", 2], ["invalid", 1]] as const) {
    const version = versionOf("services: {db: {image: db:1}}");
    let reads = 0;
    const reader = {
      imageLines: (texts: readonly string[]) =>
        ++reads === 1 ? Promise.reject(new FleetError(kind, "not read")) : imageLines(texts),
    };
    assert.equal(await advice(version, reader), "write image: db:2 in the compose file");
    await advice(version, reader);
    assert.equal((await advice(version, reader)).includes("line 1"), kind === "unavailable");
    assert.equal(reads, expected);
  }
});
