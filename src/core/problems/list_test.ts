import assert from "node:assert/strict";
import { ago, checked, node, service, task } from "@/tests/support/problem_state.ts";
import { DATA_MOVES, INTERRUPTED } from "../../model/tasks/task.ts";
import { OWN_LEVELS } from "../../model/upgrade/format.ts";

const EXIT = { Err: "exit 1", ContainerStatus: { ContainerID: "c" } };
const web = (tasks: object[], spec = {}, more = {}) =>
  checked({ service: [service("web", spec, more)], task: tasks });

Deno.test("a lost node is removed by an exact name, after its demotion, and never by itself", () => {
  const twin = node("b", "ready", { Description: { Hostname: "ha" } });
  assert.match(checked({ node: [node("a", "down"), twin] }).ways.join(), /rm --force a$/);
  const Description = { Hostname: "h2", Levels: OWN_LEVELS };
  const state = { node: [node("2", "down", { Spec: { Role: "manager" }, Description })] };
  assert.match(checked(state).ways.join(), /demote h2, then .* rm --force h2$/);
  assert.match(checked(state, { selfId: "2" }).ways.join(), /^look at its agent's log/);
});

Deno.test("the way out for a lost database gives up neither its node nor its data", () => {
  const Ways = [{ Text: "start empty: fleet volume reset db", Risky: true }];
  const Wait = { Kind: "data-node-down", Problem: "its node is down", Node: "h2", Ways };
  const Spec = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "db", Target: "/d" }] } };
  const { ways } = checked({
    cluster: [{ ID: "c", Spec: {}, Policy: { Volumes: "stay" } }],
    node: [node("2", "down")],
    service: [service("web", { TaskTemplate: Spec })],
    task: [task("pending", { Err: Wait.Problem }, { Spec, NodeID: undefined, Wait })],
    volume: [{ ID: "db", Places: [{ NodeID: "2", Users: [{ Slot: "web.1", At: ago(99) }] }] }],
  });
  assert.deepEqual(ways, [
    "check that its machine is on, and run fleet doctor on h2: it has the data of db",
    "start h2 and its agent again; there is no usable copy or backup",
  ]);
});

Deno.test("the way out of a wait for another service leads to that service", () => {
  const Wait = { Kind: "dependency", Problem: "waiting for db (starting)", Services: ["db"] };
  const { ways } = checked({
    service: [service("web")],
    task: [task("pending", { Err: Wait.Problem }, { NodeID: undefined, Wait })],
  });
  assert.deepEqual(ways, ["fleet diagnose db"]);
});

Deno.test("a wait for a service that is still starting is a notice, for ten minutes", () => {
  const Wait = { Kind: "dependency", Problem: "waiting for db (starting)", Services: ["db"] };
  const kinds = (seconds: number, db: string) =>
    checked({
      service: [service("web"), service("db")],
      task: [
        task("pending", { Timestamp: ago(seconds) }, { NodeID: undefined, Wait }),
        task(db, {}, { ID: "d", ServiceID: "db" }),
      ],
    }).problems.filter(({ Subject }) => Subject === "web").map(({ Severity }) => Severity);
  assert.deepEqual(kinds(90, "running"), ["notice"]);
  assert.deepEqual(kinds(700, "running"), ["error"]);
  assert.deepEqual(kinds(90, "failed"), ["error"]);
});

Deno.test("a task that a job has stopped is no failure, but its successor's crash is", () => {
  const [stopped, crashed] = [DATA_MOVES, EXIT.Err].map((Err) =>
    task("rejected", { Err }, { DesiredState: "shutdown" })
  );
  const kinds = (...tasks: object[]) => web(tasks).problems.map(({ Kind }) => Kind);
  assert.deepEqual(kinds(task("starting"), stopped!, crashed!), ["tasks-missing"]);
  assert.deepEqual(kinds(task("running", { Timestamp: ago(1) }), stopped!), []);
  assert.deepEqual(kinds(task("starting"), crashed!, stopped!), ["tasks-fail"]);
});

Deno.test("a wait for a job on the data is a notice, unless that job is stuck or gone", () => {
  const Spec = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "db", Target: "/d" }] } };
  const Wait = { Kind: "data-busy", Problem: "waits for volume db" };
  const severities = (work: object) =>
    checked({
      service: [service("web", { TaskTemplate: Spec })],
      task: [task("pending", { Err: Wait.Problem }, { Spec, NodeID: undefined, Wait })],
      volume: [{ ID: "db", Places: [{ NodeID: "1" }], ...work }],
    }).problems.filter(({ Subject }) => Subject === "web").map(({ Severity }) => Severity);
  const Reserved = { ID: "j", Kind: "restore", Stops: ["1"], NodeID: "1" };
  assert.deepEqual(severities({ Move: { From: "1", To: "2", Phase: "switch" } }), ["notice"]);
  assert.deepEqual(severities({ Reserved }), ["notice"]);
  assert.deepEqual(severities({ Reserved: { ...Reserved, IsStuck: true } }), ["error"]);
  assert.deepEqual(severities({}), ["error"]);
});

Deno.test("a manager with the address 0.0.0.0 is reported with the way to a real address", () => {
  const way = (addr: string) =>
    checked({ node: [node("2")] }, {
      managers: [{ nodeId: "2", addr, reachable: true, voter: true }],
    }).ways.join();
  for (const addr of ["0.0.0.0:2377", "[::]:2377"]) {
    assert.match(way(addr), /demote h2, .* promote h2$/);
  }
  assert.equal(way("10.0.0.0:2377"), "");
});

Deno.test("a node's own report counts once, and only while the node answers", () => {
  const more = { Description: { Overlay: { Problem: "no nft", Problems: ["no nft"] } } };
  const nodes = [node("1", "ready", more), node("2", "down", more), node("3", "ready", more)];
  const { problems } = checked({ node: nodes }, { silentNodes: ["3"] });
  assert.deepEqual(problems.map(({ Kind }) => Kind), ["node-network", "node-down", "node-silent"]);
});

Deno.test("a wait for a node is an error if it lasts, and ends when the task is replaced", () => {
  const Err = "no suitable node";
  assert.deepEqual(web([task("pending", { Err })]).said, [
    `error node-wait: 1 of its tasks fit no node: ${Err}`,
  ]);
  assert.match(web([task("pending", { Err, Timestamp: ago(1) })]).said.join(), /^warning/);
  const replaced = task("pending", { Err }, { DesiredState: "shutdown" });
  assert.deepEqual(web([task("running"), replaced]).fine, ["1 of 1 run"]);
});

Deno.test("failed tasks are not listed if their service has recovered or was scaled down", () => {
  const failed = task("failed", EXIT);
  assert.match(web([failed]).said.join(), /^warning tasks-fail: 0 of 1 run; last: exit 1/);
  assert.deepEqual(web([task("running"), failed]).said, []);
  assert.deepEqual(web([task("running", {}, { Slot: 2 }), failed]).said, []);
  assert.deepEqual(web([failed], { Mode: { Replicated: { Replicas: 0 } } }).said, []);
});

Deno.test("a task that restarts again and again is listed while it runs for a moment", () => {
  const [young, failed] = [
    task("running", { Timestamp: ago(1) }),
    task("failed", EXIT, { ID: "f" }),
  ];
  assert.equal(web([young, failed]).problems[0]?.LogOf, "f");
  assert.deepEqual(web([{ ...young, SpecVersion: { Index: 2 } }, failed]).said, []);
});

Deno.test("a task that was stopped from outside is no failure once its successor runs", () => {
  const cutOff = task("failed", { ...EXIT, Message: INTERRUPTED });
  assert.match(web([cutOff]).said.join(), /^warning tasks-fail/);
  assert.deepEqual(web([task("running", { Timestamp: ago(1) }), cutOff]).said, []);
});

Deno.test("a paused update is one problem, whose actions name their role and stack", () => {
  const { said, problems } = web([task("failed", EXIT)], {
    Labels: { "com.docker.stack.namespace": "shop" },
  }, { PreviousSpec: {}, UpdateStatus: { State: "paused", Message: "update paused" } });
  assert.deepEqual(said, ["warning update-paused: update paused: exit 1"]);
  assert.deepEqual(problems[0]!.Actions!.map(({ Role, Stack }) => `${Role} ${Stack}`), [
    "maintainer shop",
    "deployer shop",
  ]);
});

Deno.test("a job only misses tasks that it still has to run, and its last run decides", () => {
  const JobIteration = { Index: 1 };
  const done = () => task("complete", {}, { JobIteration, DesiredState: "complete" });
  const job = (...tasks: object[]) =>
    web(tasks, { Mode: { ReplicatedJob: { MaxConcurrent: 2 } } }, { JobStatus: { JobIteration } });
  assert.deepEqual(job(done(), done(), task("failed", EXIT)).fine, ["its job is complete"]);
  assert.deepEqual(job(done()).said, ["notice tasks-missing: 0 of 1 run"]);
  assert.match(job(task("failed", EXIT), done()).said.join(), /tasks-fail/);
});

Deno.test("a global service misses tasks that wait for a restart, on nodes that may run it", () => {
  const spec = { Mode: { Global: {} } };
  assert.match(web([task("ready", {}, { DesiredState: "ready" })], spec).said.join(), /0 of 1 run/);
  const { problems } = checked({
    node: [node("1"), node("2", "ready", { Spec: { Availability: "drain" } })],
    service: [service("web", spec)],
    task: ["1", "2", "3"].map((NodeID) => task("failed", EXIT, { NodeID })),
  });
  assert.equal(problems.at(-1)?.Tasks, 1);
});

Deno.test("an image is called missing only if the node says so, whatever a task prints", () => {
  const Err = "hook failed: No such image";
  assert.match(web([task("failed", { Err })]).said.join(), /tasks-fail/);
  assert.match(
    web([task("rejected", { Err, Fault: { Pull: true } })]).said.join(),
    /image-missing/,
  );
});
