import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import fc from "fast-check";
import { globMatcher } from "@/src/base/glob.ts";
import { masked } from "./list.ts";
import { runCli } from "../main.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment, runFleet } from "../testing/fake_environment.ts";
import { answerFixture, TASKS } from "../testing/fixture.ts";
import { restartedSpec, restartOrder } from "@/src/model/services/restart.ts";
import { resumedSpec, stoppedSpec } from "@/src/model/services/stopped.ts";
import { dependencyGroups } from "@/src/model/services/dependencies.ts";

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
    (await runFleet(["ps", "-q", ...args], { host: agent.host })).out.trim().split("\n").sort();
  deepStrictEqual(await idsOf(), [first!.ID]);
  deepStrictEqual(await idsOf("--all"), [first!.ID, second!.ID].sort());
});

Deno.test("a task in another container's network does not show its node's address", async () => {
  const addressWith = async (Labels: object) => {
    const Spec = { ContainerSpec: { Image: "app:1", Labels } };
    const tasks = [{ ...TASKS[0]!, NetworksAttachments: [], Spec }];
    await using agent = new FakeAgent((request) =>
      request.path === "/tasks" ? tasks : answerFixture(request)
    );
    const { out } = await runFleet(["ps", "--format", "{{.Address}}"], { host: agent.host });
    return out.trim();
  };
  strictEqual(/^[\d.]+/.test(await addressWith({})), true);
  strictEqual(await addressWith({ "io.fleet.network-mode": "service:vpn" }), "");
});

Deno.test("environment values that look like secrets are masked", () => {
  strictEqual(masked("DB_PASSWORD=hunter2"), "DB_PASSWORD=***");
  strictEqual(masked("API_KEY="), "API_KEY=***");
  strictEqual(masked("MODE=fast"), "MODE=fast");
});

Deno.test("Ctrl-C ends the wait for a restart, and says that it goes on", async () => {
  await using agent = new FakeAgent((request) => {
    if (!request.path.startsWith("/fleet/operations")) return answerFixture(request);
    if (request.method === "GET") env.interrupt();
    return { ID: "o", Version: { Index: 1 }, Result: "running", Services: [], Warnings: [] };
  });
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host } });
  strictEqual(await runCli(["restart", "--all", "web*"], env), 130);
  strictEqual(env.err.text, "The restart continues in the background.\n");
});

Deno.test("a service restarts after the one whose network it uses", () => {
  const TaskTemplate = { ContainerSpec: { Labels: { "io.fleet.network-mode": "service:vpn" } } };
  const [app, vpn] = [{ Spec: { Name: "app", TaskTemplate } }, { Spec: { Name: "vpn" } }];
  deepStrictEqual(dependencyGroups([app, vpn]), [[vpn], [app]]);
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
