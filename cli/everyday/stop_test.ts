import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment, runFleet } from "../testing/fake_environment.ts";

Deno.test("through an older manager, stop waits for the tasks to end, also if the last update is paused", async () => {
  const serviceWith = (Replicas: number) => ({
    ID: "s1",
    Version: { Index: 1 },
    Spec: { Name: "db", Mode: { Replicated: { Replicas } }, TaskTemplate: { ContainerSpec: {} } },
    UpdateStatus: { State: "paused", Message: "update paused due to failure" },
  });
  const task = { ID: "t1", Slot: 1, NodeID: "n1", DesiredState: "remove" };
  let service = serviceWith(1);
  let looks = 0;
  await using agent = new FakeAgent(({ method, path }) => {
    if (path.startsWith("/fleet/")) return undefined;
    if (method === "POST") service = serviceWith(0);
    if (path === "/nodes") return [{ ID: "n1", Status: { State: "ready" } }];
    if (path === "/tasks") return ++looks < 3 ? [{ ...task, Status: { State: "running" } }] : [];
    return path === "/services" ? [service] : service;
  });
  const { code, err } = await runFleet(["stop", "db"], { host: agent.host });
  assert.equal(code, 0, err);
  assert(looks >= 3, `${looks} looks`);
});

Deno.test("the name of an app is refused with its services and its own commands", async () => {
  const Labels = { "com.docker.stack.namespace": "shop" };
  await using agent = new FakeAgent(() =>
    ["shop_web", "shop_db"].map((Name) => ({ ID: `id-${Name}`, Spec: { Name, Labels } }))
  );
  const { code, err } = await runFleet(["stop", "shop"], { host: agent.host });
  assert.equal(code, 1);
  assert.match(err, /that is an app.*\(shop_db, shop_web\).*"fleet compose -p shop"/);
});

Deno.test("a stop that Ctrl-C has interrupted is no success, because the service may still write", async () => {
  await using agent = new FakeAgent(({ method, path }) => {
    if (!path.startsWith("/fleet/operations")) return [{ ID: "s1", Spec: { Name: "db" } }];
    if (method === "GET") env.interrupt();
    return { ID: "o", Version: { Index: 1 }, Result: "running", Services: [], Warnings: [] };
  });
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host } });
  assert.equal(await runCli(["stop", "db"], env), 130);
  assert.equal(env.err.text, "The stop continues in the background.\n");
});
