import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { world } from "./accounts_world.ts";

Deno.test("a deployer cannot write the record of a takeover", async () => {
  const deployer = (await world()).as("deployer");
  const config = { Name: "shop_x", Labels: { [STACK_LABEL]: "shop" }, Data: btoa("{}") };
  const record = { ...config, Labels: { ...config.Labels, "io.fleet.takeover": "shop" } };
  assert.match((await deployer("POST", "/configs/create", record)).text, /record of a takeover/);
  assert.equal((await deployer("POST", "/configs/create", config)).status, 201);
  assert.match(
    (await deployer("POST", "/configs/shop_x/update?version=1", record)).text,
    /record of a takeover/,
  );
});
