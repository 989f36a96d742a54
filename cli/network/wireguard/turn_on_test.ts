import assert from "node:assert/strict";
import { FakeAgent } from "../../testing/fake_agent.ts";
import { runFleet } from "../../testing/fake_environment.ts";

/** Runs the verb on two nodes, of which `b` answers with `state`. */
async function turnOn(state: object) {
  let Settings: object | null = null;
  await using agent = new FakeAgent(({ method, path, body }) => {
    if (path === "/nodes") {
      return ["a", "b"].map((ID) => ({
        ID,
        Spec: {},
        Description: { Hostname: ID },
        Status: { State: "ready" },
      }));
    }
    if (method !== "GET") Settings = method === "POST" ? { Port: 4788, ...body as object } : null;
    if (path === "/fleet/wireguard") return { Settings };
    const Routes = ["a", "b"].map((NodeID) => ({ NodeID, Path: "direct" }));
    return { Driver: "kernel", Port: 4788, Routes, ...path.includes("/b/") ? state : {} };
  });
  const { err } = await runFleet(["network", "wireguard", "on"], { host: agent.host });
  return { err, Settings };
}

Deno.test("wireguard on moves the traffic only if every pair has a path", async () => {
  assert.deepEqual(await turnOn({}), { err: "", Settings: { Port: 4788, Carries: true } });
  for (
    const [state, reason] of [
      [
        { Routes: [{ NodeID: "a", Path: "none" }] },
        /stays off; b has no path to a: open UDP port 4788/,
      ],
      [{ Problem: "the program wg is not installed" }, /stays off; b: the program wg/],
    ] as const
  ) {
    const { err, Settings } = await turnOn(state);
    assert.match(err, reason);
    assert.equal(Settings, null);
  }
});
