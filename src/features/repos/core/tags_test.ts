import assert from "node:assert/strict";
import { highestTag } from "./tags.ts";

Deno.test("numbers order tags, and only a pattern with a suffix takes prereleases", () => {
  assert.equal(highestTag(["v1.10", "v1.10.1", "v1.9", "v2.0-rc.1", "v3beta"], "v*"), "v1.10.1");
  assert.equal(highestTag(["v2-rc.10", "v2-rc.9"], "v*-rc*"), "v2-rc.10");
  assert.equal(highestTag(["s3-proxy-1", "s3-proxy-2-rc"], "s3-proxy-*"), "s3-proxy-1");
  assert.equal(highestTag(["2026-01-31", "2026-02-01"], "*"), "2026-02-01");
  assert.equal(highestTag(["v2-rc1"], "v2-rc1"), "v2-rc1");
});
