import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

Deno.test("doctor names a half-frozen engine and its cure, although /info never answers", async () => {
  const end = Promise.withResolvers<void>();
  await using agent = new FakeAgent(({ path }) =>
    path === "/info" ? end.promise : { Engine: { Frozen: "engine-half-frozen" } }
  );
  const { code, out } = await runFleet(["-H", agent.host, "doctor"]).finally(end.resolve);
  assert.equal(code, 1);
  assert.match(out, /Docker Engine is half frozen[^]*systemctl restart docker/);
});
