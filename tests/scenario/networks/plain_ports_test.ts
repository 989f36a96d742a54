/** Which ports of a plain container the engine publishes, with real agents in virtual time. */
import assert from "node:assert/strict";
import { taskEndpoint } from "@/src/core/dispatcher/network_assignments.ts";
import { portByNode, reachablePorts } from "@/src/core/problems/firewalls.ts";
import type { NodeDescription } from "@/src/model/nodes/node.ts";
import { canPublish, publishingOn, seesClientsElsewhere } from "@/src/model/ports/publishing.ts";
import { joinedNetworks } from "@/src/model/ports/mesh_attachment.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";

async function up(world: StackWorld, web: object, more: object = {}): Promise<Task> {
  const services = { web: { image: "app:1", restart: "always", ports: ["8080:80"], ...web } };
  const File = JSON.stringify({ "x-fleet-rules": "compose", services, ...more });
  await world.follow((await world.client.deploy("shop", { File })).Deployment!);
  await world.pass(30);
  return [...world.store.tasksOfService(world.store.byName("service", "shop_web")!.ID)]
    .find(({ DesiredState }) => DesiredState === "running")!;
}

const shown = (task: Task): string =>
  [
    ...task.Publishing?.Ports.map(({ PublishedPort }) => PublishedPort) ?? [],
    ...joinedNetworks(task).map(({ Name }) => Name),
  ].join(" ");

Deno.test("a plain container joins ingress only for what its engine cannot do", async () => {
  await using world = await StackWorld.start();
  const cases: [expected: string, web: object, more?: object][] = [
    ["30000 8080 shop_default", { ports: ["127.0.0.1:8080:80", "81/udp"] }],
    ["8080 shop_default ingress", { ports: ["8080:80", "9000-9099:9000-9099", "90:90/sctp"] }],
    ["8080 shop_in ingress", { networks: ["in"] }, { networks: { in: { internal: true } } }],
    ["8080 shop_default", {}],
    ["8080 shop_default ingress", { deploy: { labels: { "fleet.domain": "a.lan:80,http-only" } } }],
    ["shop_default ingress", { deploy: { replicas: 2 } }],
  ];
  for (const [expected, ...file] of cases) assert.equal(shown(await up(world, ...file)), expected);
});

Deno.test("the node's version and addresses decide, and a kept container must fit", async () => {
  await using world = await StackWorld.start();
  const { Publishing: _, ...task } = await up(world, { ports: ["192.168.1.5:8080:80"] });
  const node = world.store.get("node", "n1")!;
  const on = (more: NodeDescription): Task => {
    const Description = { ...node.Description, ...more };
    const Publishing = publishingOn(world.store, task, { ...node, Description });
    return { ...task, ...(Publishing && { Publishing }) };
  };
  const Overlay = { OwnAddrs: ["192.168.1.5"] };
  const has = on({ Overlay });
  const lacks = on({});
  assert.equal(shown(has), "8080 shop_default");
  assert.equal(shown(lacks), "shop_default ingress");
  assert.equal(shown(on({ Overlay, Levels: levelsFor(7) })), "8080 shop_default");
  assert.equal(on({ Overlay: {}, Levels: levelsFor(4) }).Publishing, undefined);
  assert.deepEqual([canPublish(lacks, has), canPublish(has, lacks)], [true, false]);
});

Deno.test("only the task's node has the engine's port, until the task has ended", async () => {
  await using world = await StackWorld.start(2);
  const [task, { store }] = [await up(world, {}), world];
  const [port] = reachablePorts(store, store.get("service", task.ServiceID!)!);
  for (const node of store.all("node")) {
    const service = store.byName("service", "shop_web")!;
    assert.equal(seesClientsElsewhere(store, service, node), node.ID !== task.NodeID);
    assert.equal(
      portByNode(store, port!)(node).kind,
      node.ID === task.NodeID ? "engine" : "balanced",
    );
  }
  const ending: Task = { ...task, DesiredState: "shutdown", Status: { State: "starting" } };
  const told = taskEndpoint(store, ending, () => true);
  assert.ok(told?.kind === "endpoint" && told.endpoint.publishing?.ports.length === 1);
  assert.equal(told.endpoint.addresses.length, 1);
});
