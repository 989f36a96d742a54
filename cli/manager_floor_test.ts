import assert from "node:assert/strict";
import { composeCluster } from "@/tests/support/compose_cluster.ts";
import { levelsUpTo } from "@/tests/support/levels.ts";
import { FakeAgent, refusal } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";

const TaskTemplate = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "rows" }] } };
const Labels = { "com.docker.stack.namespace": "shop" };
const RUNS = { State: "running", ContainerStatus: { ContainerID: "c1" } };

/** A manager of 0.5.0 with one service. */
function oldManager(): FakeAgent {
  const Spec = {
    Name: "shop_db",
    Labels,
    TaskTemplate,
    Mode: { Replicated: { Replicas: 1 } },
  };
  return new FakeAgent(({ path }) => {
    const service = { ID: "db", Version: { Index: 1 }, Spec };
    if (path === "/fleet/info") return { Version: "0.5.0" };
    if (/operations|readiness/.test(path)) return refusal(404, "page not found");
    if (path.startsWith("/services")) return path === "/services" ? [service] : service;
    if (path.includes("/volumes/")) return { ID: "rows", LastMove: { ID: "rows" } };
    const task = { ID: "t", ServiceID: "db", Slot: 1, DesiredState: "running", Spec: TaskTemplate };
    return path === "/tasks" ? [{ ...task, Status: RUNS }] : [];
  });
}

const REFUSAL = /(the|a) manager has a version of fleet that is too old for .*fleet upgrade --all/;

Deno.test("a manager of 0.5.0 gets one refusal, and no service changes", async () => {
  for (
    const line of [
      "stop shop_db",
      "compose -p shop kill",
      "compose -p shop stop -t 0",
      "compose -p shop restart",
      "volume repository --remove",
      "domain set --trusted-proxies 10.0.0.1",
    ]
  ) {
    await using agent = oldManager();
    const { code, err } = await runFleet(line.split(" "), { host: agent.host });
    assert.match(err, REFUSAL, line);
    assert.equal(code, 1);
    assert.deepEqual(agent.writes.filter(({ path }) => path !== "/fleet/operations"), []);
  }
});

Deno.test("a manager of 0.5.0 gets no deployment, and no removal that needs an order", async () => {
  const files = { "compose.yaml": "services: {db: {image: x}, web: {image: x, depends_on: [db]}}" };
  let isOld = false;
  await using cluster = composeCluster({
    answer: ({ path }) => isOld && path === "/fleet/info" ? { Version: "0.5.0" } : undefined,
  });
  await cluster.fleet("compose up -d", { files });
  isOld = true;
  // The details of a stack then lack `ChecksMeaning`, as those of every older manager do.
  cluster.describe({ Levels: levelsUpTo(5) });
  for (const line of ["compose up -d", "compose run -d db", "compose down"]) {
    assert.match((await cluster.fleet(line, { files })).err, REFUSAL, line);
  }
  assert.equal(cluster.api.store.count("service"), 2);
});

Deno.test("after a move, a manager of 0.5.0 cannot say whether the services run again", async () => {
  await using agent = oldManager();
  const { code, err } = await runFleet(["volume", "move", "rows", "h2"], { host: agent.host });
  assert.equal(code, 1, err);
  assert.match(err, /has moved, but it is not known whether its services run: the manager has/);
});
