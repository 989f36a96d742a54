/** Services that reach into their machine stay on the project's node. */
import assert from "node:assert/strict";
import { schedule } from "@/src/core/scheduler/scheduler.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { World } from "./world.ts";

const GATEWAY = `extra_hosts: ["host.docker.internal:host-gateway"]`;
const file = (...services: string[]) => ({
  "compose.yaml": `volumes: {data: {}}\nservices:\n` +
    services.map((keys, i) => `  s${i}: {image: "app:1", ${keys}}\n`).join(""),
});

/** The project is on h1. The scheduler prefers h0, whose id comes first. */
function twoNodes(Role: "worker" | "manager" = "worker"): World {
  const world = new World();
  world.change((tx) => {
    const h1 = tx.get("node", "node1")!;
    const Description = { ...h1.Description, Hostname: "h0" };
    tx.create("node", { ID: "node0", Spec: { Role }, Role, Status: h1.Status, Description });
  });
  return world;
}

function addTask(world: World, key: string, NodeID?: string): string {
  const { ID: ServiceID, Spec } = world.store.byName("service", `shop_${key}`)!;
  const ID = `task${world.store.index}`;
  world.change((tx) =>
    tx.create("task", {
      ...{ ID, ServiceID, Slot: 1, Spec: Spec.TaskTemplate!, DesiredState: "running" },
      ServiceAnnotations: { Name: Spec.Name!, Labels: Spec.Labels! },
      ...(NodeID ? { NodeID, Status: { State: "running" } } : { Status: { State: "pending" } }),
    })
  );
  return ID;
}

/** The node of the service's next task, or why it gets none. */
function next(world: World, key = "s0"): string {
  const id = addTask(world, key);
  const { changes } = schedule(world.store, Date.now());
  world.change((tx) => tx.remove("task", id));
  const change = changes.find((one) => one.table === "task" && one.op === "update");
  assert(change?.table === "task" && change.op === "update");
  const { NodeID, Status } = change.object;
  return NodeID ? nodeName(world.store.get("node", NodeID)!) : Status.Err!;
}

const CASES: Readonly<Record<string, string>> = {
  [GATEWAY]: "h1",
  [`extra_hosts: {db: 172.17.0.1}`]: "h1",
  [`environment: {DB: "mysql://172.17.0.1:3306"}`]: "h1",
  "network_mode: host": "h1",
  "pid: host": "h1",
  "uts: host": "h1",
  "network_mode: container:vpn": "h1",
  "devices: [/dev/ttyUSB0]": "h1",
  [`volumes: ["/:/host:ro"]`]: "h1",
  [`volumes: ["/proc:/host/proc:ro"]`]: "h1",
  [`volumes: ["/run/mysqld:/run/mysqld"]`]: "h1",
  [`volumes: ["/srv/app.sock:/app.sock"]`]: "h1",
  [`${GATEWAY}, deploy: {placement: {constraints: [node.hostname!=h7]}}`]: "h1",
  [`volumes: ["/etc/localtime:/etc/localtime:ro", "/lib/modules:/lib/modules:ro"]`]: "h0",
  "devices: [/dev/net/tun]": "h0",
  [`extra_hosts: {db: 172.17.0.10}`]: "h0",
  [`${GATEWAY}, deploy: {placement: {constraints: [node.hostname==h0]}}`]: "h0",
  [`${GATEWAY}, deploy: {placement: {max_replicas_per_node: 1}}`]: "h0",
  [`${GATEWAY}, deploy: {labels: {fleet.volumes: anywhere}}`]: "h0",
};

Deno.test("a project starts on the node with its folder, also after a removal", async () => {
  await using world = twoNodes();
  world.write(file("init: true", `volumes: ["data:/d"]`, "deploy: {replicas: 2}"));
  assert.match(await world.fleet("up --dry-run"), /gets new data on h1/);
  world.write(file("init: true", "deploy: {replicas: 2}"));
  await world.fleet("up");
  assert.deepEqual([next(world), next(world, "s1")], ["h1", "h0"]);
  assert.match(await world.fleet("stack move shop h0"), /shop starts on h0 from now on/);
  await world.fleet("down");
  await world.fleet("up");
  assert.equal(next(world), "h0");
  await world.fleet("stack rm shop");
  await world.fleet("up");
  assert.equal(next(world), "h1");
});

Deno.test("new folders and services of a project that has moved begin on its new node", async () => {
  await using world = twoNodes();
  world.write(file("init: true"));
  await world.fleet("up");
  await world.fleet("stack move shop h0");
  world.write(file(GATEWAY, `volumes: ["./new:/d"]`));
  assert.match(await world.fleet("up --dry-run"), /gets new data on h0/);
  assert.match(await world.fleet("up"), /uses host-gateway, but its project runs on h0/);
  assert.equal(next(world), "h0");
});

Deno.test("only a service that uses its machine waits for the project's node", async (t) => {
  await using world = twoNodes("manager");
  await world.fleet("policy set --devices --privileged");
  world.write(file(...Object.keys(CASES)));
  await world.fleet("up");
  world.change((tx) =>
    tx.update("node", { ...tx.get("node", "node1")!, Status: { State: "down" } })
  );
  for (const [i, [keys, node]] of Object.entries(CASES).entries()) {
    await t.step(
      keys,
      () => assert.match(next(world, `s${i}`), node === "h1" ? /not h1, whose machine/ : /^h0$/),
    );
  }
});

Deno.test("such a service keeps its node in edits and from other machines, and waits for it", async () => {
  await using world = twoNodes("manager");
  world.write(file(GATEWAY));
  await world.fleet("up");
  await world.deploy(await world.editor());
  await world.fleet("up", { remote: true });
  assert.equal(next(world), "h1");
  assert.doesNotMatch(await world.fleet("stack export shop"), /machine/);
  world.change((tx) =>
    tx.update("node", { ...tx.get("node", "node1")!, Status: { State: "down" } })
  );
  assert.match(next(world), /not h1, whose machine the service uses/);
});

Deno.test("without a project's node, it is the only manager's, or the plan warns", async () => {
  await using one = twoNodes();
  one.write(file(GATEWAY));
  await one.fleet("up", { remote: true });
  assert.equal(next(one), "h1");
  await using several = twoNodes("manager");
  several.write(file(GATEWAY));
  assert.match(await several.fleet("up", { remote: true }), /shop_s0 uses host-gateway.* any node/);
});

Deno.test("a service that already runs elsewhere with such a setting is not moved", async () => {
  await using world = twoNodes();
  world.write(file(GATEWAY, "init: true"));
  await world.fleet("up");
  await world.update("s0", ({ Labels: { "io.fleet.machine": _, ...Labels } = {}, ...spec }) => (
    { ...spec, Labels }
  ), "root");
  addTask(world, "s0", "node0");
  addTask(world, "s1", "node0");
  world.write(file(GATEWAY, GATEWAY));
  assert.match(await world.fleet("up"), /shop_s0 uses host-gateway, but runs on h0/);
  assert.equal(world.spec("s0").Labels!["io.fleet.machine"], undefined);
  assert.equal(next(world, "s1"), "h1");
});

Deno.test("its data, and the constraints of a service that shares it, come first", async () => {
  await using world = twoNodes();
  const data = `volumes: ["data:/d"]`;
  world.write(file(`${GATEWAY}, ${data}`));
  await world.fleet("up");
  world.change((tx) => {
    const volume = tx.get("volume", "shop_data")!;
    tx.update("volume", { ...volume, Places: [{ ...volume.Places[0]!, NodeID: "node0" }] });
  });
  assert.equal(next(world), "h0");
  world.write(
    file(`${GATEWAY}, ${data}`, `${data}, deploy: {placement: {constraints: [node.hostname==h0]}}`),
  );
  await world.fleet("up");
  assert.equal(world.spec("s0").Labels!["io.fleet.machine"], undefined);
});

Deno.test("an edit leaves a replica on the node at which alone its port answers", async () => {
  await using world = twoNodes();
  const ports = [
    "ports: [{published: 80, target: 80, mode: host}], deploy: {replicas: 2}",
    `ports: ["53:53"], deploy: {replicas: 2, labels: {fleet.source: node-local}}`,
    `ports: ["8080:80"], deploy: {replicas: 2}`,
  ];
  world.write(file(...ports));
  await world.fleet("up");
  const olds = ports.map((_, i) => addTask(world, `s${i}`, "node1"));
  world.change((tx) => {
    for (const id of olds) {
      const old = tx.get("task", id)!;
      const Status = { State: "shutdown" } as const;
      tx.update("task", { ...old, Status, DesiredState: "shutdown", RunningAt: old.CreatedAt });
    }
  });
  const successors = () => ports.map((_, i) => next(world, `s${i}`));
  assert.deepEqual(successors(), ["h1", "h1", "h0"]);
  const refused = addTask(world, "s0", "node1");
  const refuse = (fields: Partial<Task>) =>
    world.change((tx) => tx.update("task", { ...tx.get("task", refused)!, ...fields }));
  refuse({ DesiredState: "shutdown", Status: { State: "failed" } });
  assert.equal(next(world), "h0");
  // A mistake in an earlier version of the file says nothing about the node.
  refuse({ SpecVersion: { Index: 1 } });
  assert.equal(next(world), "h1");
  world.change((tx) =>
    tx.update("node", { ...tx.get("node", "node1")!, Status: { State: "down" } })
  );
  assert.deepEqual(successors(), ["h0", "h0", "h0"]);
});

Deno.test("a service that would change its mode is refused with a way out that works", async () => {
  await using world = twoNodes();
  world.write(file("init: true"));
  await world.fleet("up");
  world.write(file("deploy: {mode: global}"));
  const { code, text } = await world.run("up");
  assert.notEqual(code, 0);
  await world.fleet(/to make shop_s0 global, remove it with "fleet (.*?)"/.exec(text)![1]!);
  await world.fleet("up");
  assert(world.spec("s0").Mode?.Global);
});
