/** The status, the problems and the jobs say of an app only what its nodes observe now. */
import assert from "node:assert/strict";
import { judgeService } from "@/src/core/serving/judge.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { servedOf } from "@/src/features/domains/core/served.ts";
import { findCauses } from "@/src/features/notifications/core/causes.ts";
import { step } from "@/src/features/stacks/operations/core/step.ts";
import type { NewOperation } from "@/src/features/stacks/operations/operation.model.ts";
import { DATA_MOVES, REJECTED_BY_ENFORCER } from "@/src/model/tasks/task.ts";
import { DOWN } from "@/src/model/tasks/task_restarts.ts";
import type { View } from "@/src/model/view.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";
import { ago, node, NOW, service, storeWith, task } from "../../support/problem_state.ts";
import { Project } from "./project_cluster.ts";

const EXIT_1 = "task: non-zero exit (1)";
const MANAGERS = {
  selfId: "m",
  managers: [{ nodeId: "m", addr: "", voter: true, reachable: true }],
};

const listed = (view: View, nowMs = NOW) => listProblems(view, nowMs, MANAGERS);
const stateOfWeb = (view: View) => listed(view).Apps!.find(({ Name }) => Name === "web")!.State;
const problemsOf = (view: View, name: string, nowMs = NOW) =>
  listed(view, nowMs).Problems.filter(({ Subject }) => Subject === name);

const runningFor = (seconds: number, status: object = {}, more: object = {}) =>
  task("running", { Timestamp: ago(seconds), ...status }, more);

/** Takes a job on data one step further, which has waited for `web` since a second ago. */
function afterWait(view: View): NewOperation {
  const target = { ID: "web", Name: "web", Goal: "stable", State: "working" } as const;
  const operation: NewOperation = {
    Kind: "wait",
    Services: [{ ...target, Needs: [], Since: ago(1) }],
    Actor: "ann",
    Via: "1",
    Result: "running",
    Warnings: [],
  };
  return step(view, operation, NOW).next;
}

Deno.test("an app that runs again after its crashes is not down", () => {
  const after = (seconds: number, status: object = {}) => {
    const Restarts = { Count: 5, InARow: 5, At: ago(seconds + 3), RanMs: 3_000, Err: EXIT_1 };
    const tasks = [runningFor(seconds, { Restarts, ...status })];
    const view = storeWith({ node: [node("1")], service: [service("web")], task: tasks });
    return [stateOfWeb(view), problemsOf(view, "web").some(({ IsDown }) => IsDown)];
  };
  assert.deepEqual(after(7, { Message: DOWN.waiting }), ["down", true]);
  assert.deepEqual(after(1), ["down", true]);
  assert.deepEqual(after(3), ["unhealthy", false]);
  assert.deepEqual(after(7), ["running", false]);
});

function withClosedDomain(seconds: number, Listening: string[]): View {
  const Domains = [{ Host: "a.lan", Port: 81, Plain: true }];
  return storeWith({
    cluster: [{ ID: "c", Spec: {}, Web: { ServiceID: "proxy" } }],
    node: [node("1")],
    service: [
      service("proxy"),
      service("web", {}, { Domains, SeenPorts: { Closed: [81], Listening } }),
    ],
    task: [runningFor(seconds), runningFor(900, {}, { ServiceID: "proxy" })],
  });
}

Deno.test("an app whose domain leads to a closed port is never running, and has time to open it", () => {
  assert.equal(stateOfWeb(withClosedDomain(30, ["80"])), "starting");
  assert.equal(stateOfWeb(withClosedDomain(590, ["80"])), "starting");
  assert.equal(stateOfWeb(withClosedDomain(610, ["80"])), "unreachable");
  assert.equal(stateOfWeb(withClosedDomain(30, ["127.0.0.1:81"])), "unreachable");
  const afterRepair = withClosedDomain(1, ["127.0.0.1:81"]);
  assert.equal(stateOfWeb(afterRepair), "starting", "the ports are those of the last container");
});

Deno.test("a job does not wait for a late port, and does not succeed with a wrong one", () => {
  assert.equal(afterWait(withClosedDomain(30, ["80"])).Result, "done");
  const { Result, Services } = afterWait(withClosedDomain(610, ["80"]));
  assert.equal(Result, "failed");
  assert.match(Services[0]!.Reason!, /^web does not listen on port 81, to which a\.lan leads/);
});

Deno.test("an app with a port at the address of a lost machine is unreachable", () => {
  const at = (address: string, Overlay: object = { OwnAddrs: ["192.168.1.9"] }) => {
    const Ports = [{ PublishedPort: 8080, TargetPort: 80 }];
    const Tunnel = { Addr: "10.99.0.1" };
    const TaskTemplate = { ContainerSpec: { Labels: { "fleet.ports": `${address}:8080:80` } } };
    return storeWith({
      node: [node("1", "ready", { Description: { Hostname: "h1", Overlay }, Tunnel })],
      network: [{ ID: "n", Spec: {}, IPAMOptions: { Config: [{ Subnet: "172.30.0.0/24" }] } }],
      floating: [{ ID: "192.168.1.250", Members: [] }],
      service: [service("web", { TaskTemplate, EndpointSpec: { Ports } }, { Endpoint: { Ports } })],
      task: [runningFor(60, {}, { Spec: TaskTemplate, EndpointSpec: { Ports } })],
    });
  };
  assert.equal(stateOfWeb(at("192.168.1.5")), "unreachable");
  assert.deepEqual(problemsOf(at("192.168.1.5"), "web").map(({ Sentence }) => Sentence), [
    "it publishes port 8080 at 192.168.1.5, which no machine has",
  ]);
  for (const address of ["192.168.1.9", "192.168.1.250", "127.0.0.1", "10.99.0.1", "172.30.0.1"]) {
    assert.equal(stateOfWeb(at(address)), "running", address);
  }
  assert.equal(stateOfWeb(at("192.168.1.5", {})), "running", "h1 has not told its addresses");

  const inSafeUpdate = (isUntouched: boolean) => {
    const view = at("192.168.1.5");
    const ports = { before: [], listening: [], exposed: [], answers: [] };
    const probed = { ...ports, container: "runs", isUntouched } as const;
    return judgeService(view, view.get("service", "web")!, { nowMs: NOW, probed }).answer;
  };
  assert.equal(inSafeUpdate(false), "fails");
  assert.equal(inSafeUpdate(true), "runs", "the update has not caused this");
});

Deno.test("a move whose target has lost its power does not blame the restart policy", () => {
  const moved = task("rejected", { Err: DATA_MOVES, Message: REJECTED_BY_ENFORCER }, {
    DesiredState: "shutdown",
    RunningAt: ago(90),
  });
  const { Result, Services } = afterWait(storeWith({
    node: [node("1"), node("2", "down")],
    service: [service("web")],
    task: [task("starting", {}, { NodeID: "2" }), moved],
  }));
  assert.deepEqual([Result, Services[0]!.Reason], ["running", undefined]);
});

const shop = (web: object) =>
  JSON.stringify({ "x-fleet-rules": "compose", services: { web: { restart: "always", ...web } } });

Deno.test("a cancelled deployment is a problem only while old containers are left", async () => {
  for (const [replicas, titles] of [[1, []], [2, ["An update is unfinished"]]] as const) {
    await using world = await StackWorld.start();
    const deploy = { replicas, update_config: { delay: "20s" } };
    await world.follow(await world.deploy(shop({ image: "app:1", deploy })));
    await world.deploy(shop({ image: "app:2", deploy }));
    await world.pass(3);
    await world.client.cancel("shop");
    await world.pass(60);
    const problems = problemsOf(world.store, "shop_web", world.time.now());
    assert.deepEqual(problems.map(({ Title }) => Title), titles);
    assert.equal(listed(world.store, world.time.now()).Apps![0]!.State, "running");
  }
});

Deno.test("the first deployment of a program that always crashes fails, however long each run is", async () => {
  for (const ends of [0.1, 3, 12, 30]) {
    await using world = await StackWorld.start();
    world.programs["app:1"] = () => ({ ends, health: "starting" });
    const File = shop({ image: "app:1", healthcheck: { test: "true" } });
    const first = await world.deploy(File, { Goal: "healthy" });
    const { ok, seconds } = await world.follow(first);
    assert(!ok && seconds < 130, `runs of ${ends} s: ${ok} after ${seconds} s`);
    assert.match(world.record(first).Reason!, /keep failing/);
  }
});

Deno.test("after a crash, a short run is no success of fleet up", async () => {
  const upWith = async (laterSeconds: number) => {
    await using world = await StackWorld.start();
    let runs = 0;
    // Each run reads `ends` once.
    const program = {
      get ends() {
        return runs++ === 0 ? 0.1 : laterSeconds;
      },
    };
    world.programs["app:1"] = () => program;
    const File = shop({ image: "app:1", restart: "always" });
    const first = await world.deploy(File, { Goal: "healthy" });
    return (await world.follow(first)).ok;
  };
  assert.equal(await upWith(1.5), false);
  assert.equal(await upWith(3_600), true);
});

Deno.test("a service waits with the database that it depends on, and others leave the machine", async () => {
  const services = { db: "volumes: [a:/d]", web: "depends_on: [db]", cache: "" };
  const project = await new Project().up(services, "n2");
  const upOn = (name: string) =>
    project.tasks(name)
      .filter(({ DesiredState, Status }) =>
        DesiredState === "running" && Status.State === "running"
      )
      .map(({ NodeID }) => NodeID);
  project.setNodeState("n2", "down");
  await project.run();
  assert.deepEqual([upOn("s_web"), upOn("s_cache").length], [[], 1]);
  project.setNodeState("n2", "ready");
  await project.run();
  assert.deepEqual([upOn("s_web"), upOn("s_db")], [["n2"], ["n2"]]);
});

Deno.test("the lost machine of a database gets the blame for the crashes of its app", async () => {
  const project = await new Project().up({ db: "volumes: [a:/d]", web: "restart: always" }, "n2");
  project.setNodeState("n2", "down");
  await project.run(20_000);
  const web = project.tasks("s_web").find(({ DesiredState }) => DesiredState === "running")!;
  const At = new Date(project.nowMs).toISOString();
  const Restarts = { Count: 5, InARow: 5, At, RanMs: 200, Err: EXIT_1 };
  project.report(web.ID, { State: "running", Message: DOWN.waiting, Err: EXIT_1, Restarts });
  const { Problems, Apps } = listed(project.store, project.nowMs);
  const outages = findCauses(project.store, Problems, Apps).causes.filter((one) => one.isOutage);
  assert.deepEqual(outages.map(({ Kind }) => Kind), ["node-down"]);
});

Deno.test("a server that exits with 0 fails its deployment, and has only started for -d", async () => {
  for (const [Goal, isOk] of [["healthy", false], ["started", true]] as const) {
    await using world = await StackWorld.start();
    world.programs["app:1"] = () => ({ ends: 0.1, code: 0 });
    const File = shop({ image: "app:1", restart: "no", ports: ["8080:80"] });
    const first = await world.deploy(File, { Goal });
    assert.equal((await world.follow(first)).ok, isOk);
    await world.pass(10);
    assert.match(world.record(first).Reason ?? "", /shop_web: it has ended with exit code 0/);
  }
});

Deno.test("the wait of fleet up for a port ends when the judge gives the service up", () => {
  const failureAfter = (seconds: number) => {
    const view = withClosedDomain(seconds, ["80"]);
    const answers = { sockets: [[{ Address: "", Port: 80 }]], proxies: new Map() };
    return servedOf(view, view.get("service", "web")!, answers, NOW).Shut!.Failure;
  };
  assert.equal(failureAfter(590), undefined);
  assert.match(failureAfter(610)!, /^does not serve a\.lan; .* port 81 .* only on 80/);
});
