import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import fc from "fast-check";
import { globMatcher } from "../../src/base/glob.ts";
import { masked } from "./list.ts";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment, runFleet } from "../testing/fake_environment.ts";
import { answerFixture, SERVICES, TASKS } from "../testing/fixture.ts";
import { restartedSpec, restartOrder } from "./restart.ts";
import { resumedSpec, stoppedSpec } from "../../src/model/stopped.ts";

Deno.test("a pattern matches like its regular expression, in bounded time", () => {
  const letters = fc.constantFrom("a", "b", ".", "*", "?");
  fc.assert(fc.property(
    fc.array(letters, { maxLength: 12 }),
    fc.array(fc.constantFrom("a", "b", "."), { maxLength: 12 }),
    (pattern, name) => {
      const source = pattern.map((c) => c === "*" ? ".*" : c === "?" ? "." : `[${c}]`).join("");
      strictEqual(
        globMatcher(pattern.join(""))(name.join("")),
        new RegExp(`^${source}$`).test(name.join("")),
      );
    },
  ));
  strictEqual(globMatcher(`${"*a".repeat(100)}b`)("a".repeat(10_000)), false);
  throws(() => globMatcher("x".repeat(300)), /more than 256/);
});

Deno.test("a restart restores a stopped service as it was", () => {
  const spec = { Name: "web", Labels: { a: "1" }, Mode: { Replicated: { Replicas: 3 } } };
  const stopped = stoppedSpec(spec)!;
  strictEqual(stopped.Mode?.Replicated?.Replicas, 0);
  strictEqual(stoppedSpec(stopped), undefined);
  deepStrictEqual(resumedSpec(stopped), spec);
  strictEqual(resumedSpec(spec), undefined);
});

Deno.test("a restart starts the new task first, except with host ports", () => {
  const spec = { Name: "web", Mode: { Replicated: { Replicas: 1 } } };
  const restarted = restartedSpec(spec, undefined);
  strictEqual(restartOrder(spec), "start-first");
  strictEqual(restarted.UpdateConfig, undefined, "the service's own order stays");
  strictEqual(restarted.TaskTemplate?.ForceUpdate, 1);
  const ports = { Ports: [{ TargetPort: 80, PublishedPort: 80, PublishMode: "host" as const }] };
  strictEqual(restartOrder({ ...spec, EndpointSpec: ports }), "stop-first");
  const pinned = { Placement: { Constraints: ["node.id==old", "node.labels.a==1"] } };
  deepStrictEqual(
    restartedSpec({ ...spec, TaskTemplate: pinned }, "new").TaskTemplate?.Placement?.Constraints,
    ["node.labels.a==1", "node.id==new"],
  );
  throws(() => restartedSpec({ Name: "j", Mode: { ReplicatedJob: {} } }, undefined), /is a job/);
});

Deno.test("a list has the running tasks of jobs, but not their ended ones", async () => {
  const [first, second] = TASKS;
  const job = (task: typeof TASKS[number], State: string) => ({
    ...task,
    DesiredState: "complete",
    Status: { ...task.Status, State },
  });
  await using agent = new FakeAgent((request) => {
    if (request.path !== "/tasks") return answerFixture(request);
    const states = JSON.parse(request.query["filters"] ?? "{}")["desired-state"] ?? { complete: 1 };
    return "complete" in states ? [job(first!, "running"), job(second!, "complete")] : [];
  });
  const idsOf = async (...args: string[]) =>
    (await runFleet(["list", "-q", ...args], { host: agent.host })).out.trim().split("\n").sort();
  deepStrictEqual(await idsOf(), [first!.ID]);
  deepStrictEqual(await idsOf("--all"), [first!.ID, second!.ID].sort());
});

Deno.test("environment values that look like secrets are masked", () => {
  strictEqual(masked("DB_PASSWORD=hunter2"), "DB_PASSWORD=***");
  strictEqual(masked("API_KEY="), "API_KEY=***");
  strictEqual(masked("MODE=fast"), "MODE=fast");
});

Deno.test("Ctrl-C lets the current restart finish and starts no other", async () => {
  await using agent = new FakeAgent((request) => {
    if (request.path === "/tasks") env.interrupt();
    return answerFixture(request);
  });
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host } });
  strictEqual(await runCli(["restart", "--all", "web*"], env), 0);
  strictEqual(agent.writes.length, 1, "nothing is restored while the update runs");
  strictEqual(agent.writes[0]!.query["order"], "stop-first", "the service has a volume");
  const web2 = SERVICES.find(({ Spec }) => Spec.Name === "web2")!;
  const sent = agent.writes[0]!.body as { UpdateConfig?: unknown };
  deepStrictEqual(sent.UpdateConfig, (web2.Spec as Record<string, unknown>)["UpdateConfig"]);
  const id = web2.ID;
  ok(
    env.out.text.endsWith(
      `Operation continuing in background.\nUse \`fleet service ps ${id}\` to check progress.\nNot restarted: web10\n`,
    ),
    env.out.text,
  );
});

Deno.test("a service restarts after the one whose network it uses", async () => {
  const TaskTemplate = { ContainerSpec: { Labels: { "io.fleet.network-mode": "service:web10" } } };
  const services = SERVICES.map((one) =>
    one.Spec.Name === "web2" ? { ...one, Spec: { ...one.Spec, TaskTemplate } } : one
  );
  await using agent = new FakeAgent((request) => {
    if (request.path === "/tasks") env.interrupt();
    return request.path === "/services" ? services : answerFixture(request);
  });
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host } });
  await runCli(["restart", "--all", "web*"], env);
  ok(env.out.text.endsWith("Not restarted: web2\n"), env.out.text);
});

Deno.test("with writable data, only the service's own settings make a restart start first", () => {
  const mount = { Type: "bind" as const, Source: "/srv/db", Target: "/db" };
  const TaskTemplate = { ContainerSpec: { Mounts: [mount] } };
  strictEqual(restartOrder({ TaskTemplate }), "stop-first");
  strictEqual(
    restartOrder({ TaskTemplate, UpdateConfig: { Order: "start-first" } }),
    "start-first",
  );
  const Mounts = [{ ...mount, ReadOnly: true }];
  strictEqual(restartOrder({ TaskTemplate: { ContainerSpec: { Mounts } } }), "start-first");
});
