import assert from "node:assert/strict";
import { dataTitle } from "./data_title.ts";

Deno.test("a mounted path is called neither a file nor a folder", () => {
  for (const path of ["/a/data", "/a/Caddyfile", "/a/conf.d", "/a/.env", "/a/site.conf"]) {
    assert.equal(dataTitle(path), path);
  }
  assert.equal(dataTitle("shop.db"), "volume shop.db");
});
