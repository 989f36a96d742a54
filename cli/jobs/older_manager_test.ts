import assert from "node:assert/strict";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

const TaskTemplate = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "rows" }] } };
const Labels = { "com.docker.stack.namespace": "shop" };
const RUNS = { State: "running", ContainerStatus: { ContainerID: "c1" } };

/** A manager of 0.4.0 with one service. Its task gets the status `after` at a kill or a move. */
function oldManager(after: object): FakeAgent {
  let Spec: unknown = {
    Name: "shop_db",
    Labels,
    TaskTemplate,
    Mode: { Replicated: { Replicas: 1 } },
  };
  let Status: object = RUNS;
  return new FakeAgent(({ path, body }) => {
    const service = { ID: "db", Version: { Index: 1 }, Spec };
    if (/operations|readiness/.test(path)) return refusal(404, "page not found");
    if (path.endsWith("/update")) Spec = body;
    if (/(kill|move)$/.test(path)) Status = after;
    if (path.startsWith("/services")) return path === "/services" ? [service] : service;
    if (path.includes("/volumes/")) return { ID: "rows", LastMove: { ID: "rows" } };
    const task = { ID: "t", ServiceID: "db", Slot: 1, DesiredState: "running", Spec: TaskTemplate };
    return path === "/tasks" ? [{ ...task, Status }] : [];
  });
}

Deno.test("through a manager of 0.4.0, a kill and a timeout send the signal after the stop", async () => {
  for (const line of ["kill", "stop -t 0"]) {
    await using agent = oldManager({ State: "shutdown" });
    const { code, err } = await runFleet(`compose -p shop ${line}`.split(" "), {
      host: agent.host,
    });
    assert.equal(code, 0, err);
    assert.deepEqual(agent.writes.slice(-2).map(({ path }) => path), [
      "/services/db/update",
      "/containers/c1/kill",
    ]);
  }
});

Deno.test("through a manager of 0.4.0, a move says whether its services run again", async () => {
  for (
    const [after, said] of [[RUNS, /Running again: shop_db/], [
      { State: "failed", Err: "exit 1" },
      /has moved, but shop_db is not up: exit 1/,
    ]] as const
  ) {
    await using agent = oldManager(after);
    const { code, err } = await runFleet(["volume", "move", "rows", "h2"], { host: agent.host });
    assert.equal(code, 0, err);
    assert.match(err, said);
  }
});
