/** What fleet's commands and Docker's clients are told when they ask a worker about the cluster. */
import assert from "node:assert/strict";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import { errorResponse } from "@/src/api/error_status.ts";
import { workerRefusal } from "@/src/roles/node/sentences.ts";
import { api } from "../cluster_api.ts";

const refusalOf = (...hosts: string[]): Response =>
  errorResponse(workerRefusal({
    nodeId: "n0",
    managers: ["10.0.0.9", ...hosts].map((host, i) => ({ nodeId: `n${i}`, addr: `${host}:2377` })),
  }));

const worker = (...managers: string[]): FakeAgent =>
  new FakeAgent(({ path }) =>
    path === "/info"
      ? { Swarm: { LocalNodeState: "active", ControlAvailable: false } }
      : refusalOf(...managers)
  );

Deno.test("on a worker, a command for managers names the manager", async () => {
  await using agent = worker("10.0.0.1");
  const files = { "compose.yaml": "services: {web: {image: nginx}}" };
  for (
    const line of [
      "stack deploy -c compose.yaml shop",
      "down -p shop",
      "compose -p shop down",
      "stack ls",
      "stack backup shop",
      "stack update shop",
      "stack rollback shop",
      "ps",
      "logs web",
      "exec web ls",
      "service inspect web",
      "secret rm pw",
    ]
  ) {
    const { code, err } = await runFleet(line.split(" "), { host: agent.host, files });
    assert.equal(code, 1, line);
    assert.match(err, /is a worker: run the command on its manager, at 10\.0\.0\.1\.\n$/, line);
    assert.doesNotMatch(err, /fleet init/, line);
  }
});

Deno.test("a worker names all of its managers, and Docker's clients get Docker's sentence", async () => {
  await using agent = worker("10.0.0.1", "[fd00::2]");
  const { err } = await runFleet(["node", "ls"], { host: agent.host });
  assert.match(err, /one of its managers, at 10\.0\.0\.1 or fd00::2\.\n$/);
  const { message } = await refusalOf("10.0.0.1").json();
  assert.match(message, /^This node is not a swarm manager\. Worker nodes .* to a manager\.$/);
});

Deno.test("a worker that is asked for the dashboard names its manager too", async () => {
  const managerState = () => {
    throw workerRefusal({ nodeId: "n0", managers: [{ nodeId: "n1", addr: "10.0.0.1:2377" }] });
  };
  const { app } = api({ worker: true, backend: { managerState } });
  const post = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
  const answer = await app(new Request("http://h2/fleet/ui/links", post));
  assert.equal(answer.headers.get("Fleet-Managers"), "10.0.0.1");
});
