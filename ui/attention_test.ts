import assert from "node:assert/strict";
import type { ClusterRow, NodeRow, ServiceRow, TaskRow } from "../src/api/ui/rows.ts";
import { needsAttention } from "./attention.ts";

const NOW = 1_000_000_000;
const NFT = "the program nft is not installed (apt-get install nftables)";
const CLUSTER = { quorum: true, silent: [], managers: [] } as unknown as ClusterRow;

const node = (id: string, more: Partial<NodeRow> = {}) =>
  ({
    id,
    name: `h${id}`,
    state: "ready",
    availability: "active",
    message: "",
    overlayProblem: "",
    problems: [],
    ...more,
  }) as unknown as NodeRow;
const service = (id: string, more: Partial<ServiceRow> = {}) =>
  ({
    id,
    name: id,
    stack: "",
    mode: "replicated",
    replicas: 1,
    spec: 1,
    update: "",
    updateMessage: "",
    canRollBack: false,
    ...more,
  }) as unknown as ServiceRow;
const task = (service: string, slot: number, state: string, more: Partial<TaskRow> = {}) =>
  ({
    id: `${service}.${slot}.${state}`,
    service,
    serviceName: service,
    slot,
    node: "1",
    state,
    desired: state === "failed" || state === "rejected" ? "shutdown" : "running",
    error: "",
    message: "",
    since: NOW - 60_000,
    spec: 1,
    container: "",
    ...more,
  }) as unknown as TaskRow;

function problems(
  { nodes = [], services = [], tasks = [], cluster = CLUSTER }: {
    nodes?: NodeRow[];
    services?: ServiceRow[];
    tasks?: TaskRow[];
    cluster?: ClusterRow;
  },
) {
  const byService = Map.groupBy(tasks, ({ service }) => service);
  return needsAttention(
    { cluster, nodes, services, volumes: [], repos: [], certificates: [], tasks: byService },
    NOW,
  );
}
const said = (state: Parameters<typeof problems>[0]) =>
  problems(state).map(({ title, sentence, places, tasks }) =>
    `${title}: ${sentence} (${places.map(({ name }) => name).join(" ")}) ${tasks}`
  );

Deno.test("dead nodes come first, then the networks of nodes, each cause once", () => {
  const nodes = [
    node("1", { overlayProblem: NFT, problems: [NFT] }),
    node("2", { problems: [NFT] }),
    node("3", { state: "down", message: "heartbeat failure", problems: ["old"] }),
    node("4"),
  ];
  const cluster = { ...CLUSTER, silent: ["4"] };
  assert.deepEqual(said({ nodes, cluster }), [
    "Node does not answer: heartbeat failure (h3 h4) 0",
    `Networks do not work on a node: ${NFT} (h1 h2) 0`,
  ]);
  assert.deepEqual(problems({ nodes, cluster })[0]!.actions, [], "which node would be removed?");
  const [one] = problems({ nodes: nodes.slice(0, 3) });
  assert.deepEqual(one!.actions.map(({ page }) => page), ["#/node/3/remove"]);
});

Deno.test("the missing leader is the first problem of a cluster without a quorum", () => {
  const managers = [{ node: "2", reachable: false, voter: true }];
  const cluster = { ...CLUSTER, quorum: false, tolerance: "1 of 2 managers", managers };
  const [first] = problems({ cluster, nodes: [node("1"), node("2", { state: "down" })] });
  assert.match(first!.title, /No leader/);
  assert.deepEqual(first!.places.map(({ name }) => name), ["h2"]);
});

Deno.test("one cause is one problem, however many services and tasks suffer from it", () => {
  const services = ["a", "b", "c"].map((id) => service(id, { replicas: 2 }));
  const tasks = services.flatMap(({ id }) =>
    [1, 2].map((slot) => task(id, slot, "pending", { error: "no suitable node (x)" }))
  );
  assert.deepEqual(said({ services, tasks }), [
    "Tasks wait for a node: no suitable node (x) (a b c) 6",
  ]);
  const failed = services.map(({ id }, i) =>
    task(id, 1, "rejected", { error: `mount of ${"0123456789ab".repeat(2)}${i} failed` })
  );
  assert.equal(problems({ services, tasks: failed }).length, 1, "ids are not causes");
  const exits = services.map(({ id }) =>
    task(id, 1, "failed", { error: "exit 1", container: "c" })
  );
  assert.equal(problems({ services, tasks: exits }).length, 3, "each program has its own reasons");
});

Deno.test("failed tasks are not listed if their service has recovered or was scaled down", () => {
  const failed = task("web", 1, "failed", { error: "exit 1" });
  const services = [service("web")];
  assert.deepEqual(said({ services, tasks: [task("web", 1, "running"), failed] }), []);
  assert.equal(said({ services, tasks: [failed] }).length, 1, "nothing runs in its place");
  const other = task("web", 2, "failed", { error: "exit 1" });
  assert.deepEqual(said({ services, tasks: [task("web", 1, "running"), other] }), []);
  assert.deepEqual(said({ services: [service("web", { replicas: 0 })], tasks: [failed] }), []);
});

Deno.test("a task that restarts again and again is listed while it runs for a moment", () => {
  const services = [service("web")];
  const failed = task("web", 1, "failed", { error: "exit 1", since: NOW - 3_000, container: "c" });
  const young = task("web", 1, "running", { since: NOW - 1_000 });
  const [problem] = problems({ services, tasks: [young, failed] });
  assert.equal(problem?.sentence, "exit 1");
  assert.equal(problem.logOf, failed.id);
  const mended = { ...young, spec: 2 };
  assert.deepEqual(said({ services, tasks: [mended, failed] }), [], "a new spec starts afresh");
});

Deno.test("a paused update is one problem with its reason, and can be rolled back", () => {
  const services = [
    service("web", {
      update: "paused",
      updateMessage: "update paused due to a failure",
      canRollBack: true,
      spec: 2,
    }),
  ];
  const tasks = [
    task("web", 1, "failed", { error: "exit 1", spec: 2, container: "c" }),
    task("web", 2, "running"),
  ];
  const [problem, ...more] = problems({ services, tasks });
  assert.deepEqual(more, []);
  assert.equal(problem!.sentence, "update paused due to a failure: exit 1");
  assert.deepEqual(problem!.actions.map(({ page }) => page), [
    "#/service/web/rollback",
    "#/service/web/change",
  ]);
  assert.equal(problem!.logOf, tasks[0]!.id);
});

Deno.test("an action names the role that it needs, and the stack of its service", () => {
  const paused = service("shop_web", { stack: "shop", update: "paused", canRollBack: true });
  const failing = service("wiki", { canRollBack: true });
  const found = problems({
    nodes: [node("1", { state: "down" })],
    services: [paused, failing],
    tasks: [task("wiki", 1, "failed", { error: "exit 1", container: "c" })],
  });
  const needed = found.map(({ actions }) =>
    actions.map(({ label, role, stack }) => [label, role, stack])
  );
  assert.deepEqual(needed, [
    [["Remove node…", "administrator", undefined]],
    [["Logs", "viewer", undefined], ["Roll back…", "maintainer", ""], ["Change…", "deployer", ""]],
    [["Roll back…", "maintainer", "shop"], ["Change…", "deployer", "shop"]],
  ]);
});

Deno.test("a job that is done is no problem; a failed one is", () => {
  const services = [service("job", { mode: "replicated-job" })];
  assert.deepEqual(said({ services, tasks: [task("job", 1, "complete")] }), []);
  assert.equal(said({ services, tasks: [task("job", 1, "failed", { error: "x" })] }).length, 1);
});

Deno.test("the last run of a scheduled job decides, on whichever node it was", () => {
  const services = [service("backup", { mode: "replicated-job" })];
  const nodes = [node("1"), node("2")];
  // Job slots are numbered from 0. The lists below have the newest task first.
  const run = (id: string, state: string, on: string) =>
    task("backup", 0, state, {
      id,
      node: on,
      desired: state === "failed" ? "shutdown" : "complete",
      error: state === "failed" ? "exit 1" : "",
      container: id,
    });
  const failed = [run("b", "failed", "1"), run("a", "complete", "1")];
  assert.deepEqual(said({ services, nodes, tasks: failed }), ["Tasks fail: exit 1 (backup) 1"]);
  assert.deepEqual(said({ services, nodes, tasks: [run("c", "complete", "2"), ...failed] }), []);
});

Deno.test("a global service is reported only for nodes that may run it", () => {
  const services = [service("agent", { mode: "global", replicas: 0 })];
  const tasks = ["1", "2", "3"].map((id) =>
    task("agent", 0, "failed", { id: `t${id}`, node: id, error: "exit 1", container: id })
  );
  tasks.push(task("agent", 0, "orphaned", { id: "t4", node: "4", desired: "shutdown" }));
  const nodes = [node("1"), node("2", { availability: "drain" }), node("4")];
  assert.deepEqual(said({ services, nodes, tasks }), ["Tasks fail: exit 1 (agent) 1"]);
});

Deno.test("a service without its data shows where the data is, and links to a move of the volume", () => {
  const volume = { id: "db", v: 1, without: [{ node: "2", data: "1" }], problem: "" };
  const nodes = [node("1"), node("2")];
  const state = {
    cluster: CLUSTER,
    nodes,
    services: [],
    repos: [],
    certificates: [],
    tasks: new Map(),
  };
  const [problem, ...others] = needsAttention({ ...state, volumes: [volume] }, NOW);
  assert.equal(others.length, 0);
  assert.match(problem!.sentence, /data of volume db is on h1, and its tasks started on h2/);
  assert.equal(problem!.actions[0]?.page, "#/volumes/move/1/db?to=2");
});

Deno.test("a stack that does not follow its Git repository is named, and approvals are one problem", () => {
  const troubles = [
    { stack: "media", text: "compose.yaml:3: unknown key" },
    { stack: "wiki", text: "its changes wait for your approval", waits: true as const },
    { stack: "blog", text: "its changes wait for your approval", waits: true as const },
  ];
  const state = {
    cluster: CLUSTER,
    nodes: [],
    services: [],
    volumes: [],
    certificates: [],
    tasks: new Map(),
  };
  const repos = [{ id: "r", v: 1, name: "home", troubles }];
  const found = needsAttention({ ...state, repos }, NOW);
  assert.deepEqual(found.map(({ title, places }) => [title, places.map(({ name }) => name)]), [
    ["A stack from Git is not in step", ["media"]],
    ["Changes in Git wait for approval", ["wiki", "blog"]],
  ]);
});

Deno.test("a problem of several volumes or domains names each of them", () => {
  const state = { cluster: CLUSTER, nodes: [], services: [], repos: [], tasks: new Map() };
  const volumes = ["db", "photos"].map((id) => ({ id, v: 1, without: [], problem: "disk full" }));
  const certificates = ["a.example", "b.example"].map((name) => ({
    id: name,
    v: 1,
    name,
    problem: "the authority does not answer",
  }));
  const found = needsAttention({ ...state, volumes, certificates }, NOW);
  assert.deepEqual(found.map(({ places }) => places.map(({ name }) => name)), [
    ["db", "photos"],
    ["a.example", "b.example"],
  ]);
});
