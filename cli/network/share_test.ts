import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";

Deno.test("Ctrl-C during the wait does not report the network as shared", async () => {
  await using agent = new FakeAgent(({ method }) => {
    if (method === "POST") {
      return { Subnet: "172.18.0.0/16", Nodes: ["h1"], Services: [], Containers: [], Warnings: [] };
    }
    env.interrupt();
    return { Awaited: ["h1 to remove its local network"] };
  });
  const env: FakeEnvironment = new FakeEnvironment({
    variables: { HOME: "/home/ann", FLEET_HOST: agent.host },
  });
  assert.equal(await runCli(["network", "share", "--yes", "proxy"], env), 130);
  assert.doesNotMatch(env.out.text, /is a network of the cluster/);
  assert.match(env.err.text, /continues in the background.*fleet network share proxy/);
});
