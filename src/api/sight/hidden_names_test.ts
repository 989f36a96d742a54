import assert from "node:assert/strict";
import { HiddenNames } from "./hidden_names.ts";

const visible = ["shop_eu", "shop_eu_db", "/srv/shop_eu", "h1"];
const names = new HiddenNames({
  all: [...visible, "shop", "shop_web", "shop-web", "backup", "cache", "h1", "/srv", "/a b", "/"],
  visible,
  known: { Env: ["HOST=cache"] },
});

Deno.test("a hidden name goes with the names that are derived from it", () => {
  for (const word of ["shop", "shop_old", "shop_web.1.abc", "shop-web-2", "shop/web", "/srv/x"]) {
    assert.equal(names.removedFrom(`of '${word}'.`), "of '(hidden)'.");
  }
  assert.equal(names.removedFrom("in /a b, or"), "in (hidden), or");
});

Deno.test("the person's own names and words stay", () => {
  const text = "shop_eu_db.1 on h1 has /srv/shop_eu/db, shopping, backup.sql, / and cache";
  assert.equal(names.removedFrom(text), text);
  assert.equal(names.removedFrom("shop, shop_web", '{"File":"a\\nshop"}'), "shop, (hidden)");
});

Deno.test("an app with one of fleet's words as its name changes no choice and no file", () => {
  const job = { Kind: "backup", Spec: { Name: "backup" }, File: "# backup", Stacks: ["shop_eu"] };
  assert.equal(names.removedFrom(job), job);
  assert.deepEqual(names.removedFrom({ Stacks: ["backup"] }), { Stacks: ["(hidden)"] });
});
