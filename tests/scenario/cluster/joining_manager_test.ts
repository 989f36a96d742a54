/** Tests the CLI's output while a joining manager has not yet caught up with the Raft log. */
import assert from "node:assert/strict";
import { findingOf } from "@/cli/doctor/findings.ts";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import { answerFixture } from "@/cli/testing/fixture.ts";
import { api } from "../cluster_api.ts";
import { quorumCheck } from "@/src/model/cluster/tolerance.ts";

Deno.test("a manager that has not caught up does not count for the majority", async () => {
  const managers = [
    { nodeId: "node1", addr: "10.0.0.1:2377", reachable: true, voter: true },
    { nodeId: "node2", addr: "0.0.0.0:2377", reachable: false, voter: false },
  ];
  const { app } = api({
    backend: {
      build: { version: "1.0.0", commit: "", buildKind: "source", denoVersion: "" },
      managersHeard: () => Promise.resolve({ leaderId: "node1", managers, silentNodes: [] }),
    },
  });
  const info = await (await app(new Request("http://fleet/fleet/info"))).json();
  assert.equal(findingOf(quorumCheck(info)).level, "warning");
  await using agent = new FakeAgent((request) =>
    request.path === "/fleet/info" ? info : answerFixture(request)
  );
  const { out } = await runFleet(["recover", "--dry-run"], { host: agent.host });
  assert.match(out, /A majority answers: there is nothing to recover/);
});

Deno.test("the doctor does not judge the cluster by a new manager's empty store", async () => {
  const info = { Nodes: 0, Managers: 2, Voters: 1, ManagersReachable: 1 };
  await using agent = new FakeAgent((request) =>
    request.path === "/fleet/info" ? info : request.path === "/nodes" ? [] : answerFixture(request)
  );
  const { out } = await runFleet(["doctor"], { host: agent.host });
  assert.match(out, /error .* this new manager has not received .*\n.* on another manager/);
});
