import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

Deno.test("a safe update ends only once the proxies have opened the app again", async () => {
  const reloads = [true, true, false];
  const plan = { Changes: true, Data: [], Lines: [], Warnings: [], ID: "u1" };
  const Last = { ID: "u1", Outcome: "updated", HadData: true };
  await using agent = new FakeAgent(({ path }) => {
    if (path === "/fleet/stacks/shop/update") return plan;
    if (path === "/fleet/updates") return [{ Stack: "shop", Settings: {}, Last }];
    if (path === "/services") return [{ ID: "web" }];
    return path.endsWith("/web/served") ? { Domains: [{ IsNew: reloads.shift() }] } : [];
  });
  const { code, out, err } = await runFleet(["stack", "update", "--yes", "shop"], {
    host: agent.host,
  });
  assert.deepEqual([code, reloads], [0, []], out + err);
});
