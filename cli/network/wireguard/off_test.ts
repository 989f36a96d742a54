import assert from "node:assert/strict";
import { FakeAgent } from "../../testing/fake_agent.ts";
import { runFleet } from "../../testing/fake_environment.ts";

Deno.test("wireguard off does not cut a worker off from its leader", async () => {
  for (const tunnelled of [true, false]) {
    let isOn = true;
    await using agent = new FakeAgent(({ method, path }) => {
      if (method === "DELETE") isOn = false;
      if (path.endsWith("/reach")) return { ok: true, tunnelled };
      if (path !== "/nodes") return { Settings: {} };
      const node = (ID: string) => ({
        ID,
        Spec: {},
        Description: { Hostname: ID },
        Status: { State: "ready" },
      });
      return [{ ...node("a"), ManagerStatus: { Leader: true, Addr: "192.0.2.1:2377" } }, node("b")];
    });
    const { err } = await runFleet(["network", "wireguard", "off", "-y"], { host: agent.host });
    assert.match(err, tunnelled ? /b reaches manager a only through WireGuard/ : /^$/);
    assert.equal(isOn, tunnelled);
  }
});
