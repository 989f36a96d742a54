import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

function cluster({ managers = 1, control = true } = {}) {
  const manager = { ID: "n1", Spec: {}, ManagerStatus: { Addr: "10.0.0.9:2377" } };
  const worker = { ID: "n2", Spec: {}, Description: { Hostname: "h2" } };
  return new FakeAgent(({ path }) => {
    if (path === "/info") {
      return { Swarm: { LocalNodeState: "active", ControlAvailable: control, NodeID: "n1" } };
    }
    if (path === "/fleet/info") return { Managers: managers };
    if (path === "/nodes") return [manager, worker];
    if (path === "/nodes/n1") return manager;
    if (path === "/fleet/self/address") return { Address: "10.0.0.9:2377" };
    return "n1";
  });
}

const run = (host: string, ...args: string[]) => runFleet(["address", ...args], { host });

Deno.test("the only manager changes its address and prints how the others find it", async () => {
  await using agent = cluster();
  const { code, out, err } = await run(agent.host, "--yes", "eth1");
  assert.equal(code, 0, err);
  assert.deepEqual(agent.writes.map(({ path, body }) => [path, body]), [
    ["/swarm/init", { ForceNewCluster: true, AdvertiseAddr: "eth1", ListenAddr: "" }],
  ]);
  assert.equal(
    out,
    `Other nodes now reach this manager at 10.0.0.9:2377.
If h2 is not ready within a minute, run there:

    fleet address --manager 10.0.0.9:2377
`,
  );
});

Deno.test("a worker, or a manager with peers, changes an address without a new cluster", async () => {
  for (
    const [given, flag, text] of [
      [{ control: false }, "--yes", "advertises"],
      [{ managers: 3 }, "--yes", "advertises"],
      [{}, "--manager", "reaches a manager at"],
    ] as const
  ) {
    await using agent = cluster(given);
    const { out } = await run(agent.host, flag, "10.0.0.9");
    assert.equal(out, `This node now ${text} 10.0.0.9:2377.\n`);
    assert.deepEqual(agent.writes.map(({ path }) => path), ["/fleet/self/address"]);
  }
});
