import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

Deno.test("a stack whose tasks do not end keeps no other stack from being removed", async () => {
  await using agent = new FakeAgent(({ method, path, query }) => {
    const filters = query["filters"] ?? "";
    const stack = filters.includes("=slow") ? "slow" : "shop";
    if (method === "DELETE") return {};
    if (path === "/services") return [{ ID: stack, Spec: { Name: `${stack}_web` } }];
    if (path === "/tasks" && stack === "slow") return [{ ID: "t1", Status: { State: "running" } }];
    return [];
  });
  const { code, err } = await runFleet(["stack", "rm", "slow", "shop"], { host: agent.host });
  assert.notEqual(code, 0);
  assert.match(err, /timed out waiting for the removal of task t1/);
  assert.deepEqual(agent.writes.map(({ path }) => path), ["/services/slow", "/services/shop"]);
});
