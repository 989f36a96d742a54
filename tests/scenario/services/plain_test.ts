/** The form of a container, its address and its names, with real agents in virtual time. */
import assert from "node:assert/strict";
import { assignmentsOf, completeAssignments } from "@/src/core/dispatcher/assignments.ts";
import { engineNames } from "@/src/core/network/names/engine_names.ts";
import { applyToPicture, EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import { addressOn } from "@/src/model/containers/plain.ts";
import { StackWorld } from "../../sim/control/stacks/world.ts";

const file = (web: object = {}, more: object = {}): string =>
  JSON.stringify({
    "x-fleet-rules": "compose",
    services: { web: { image: "app:1", restart: "always", ...web } },
    ...more,
  });

async function up(world: StackWorld, File: string, stack = "shop"): Promise<string> {
  const { Deployment, Plan } = await world.client.deploy(stack, { File });
  assert.ok((await world.follow(Deployment!)).ok);
  await world.pass(30);
  return Plan.Lines.join("\n");
}

/** The running tasks of a service, and what the node of the first one knows. */
function look({ store }: StackWorld, name = "shop_web", network = "shop_default") {
  const [{ ID }, networkId] = [
    store.byName("service", name)!,
    store.byName("network", network)!.ID,
  ];
  const tasks = [...store.tasksOfService(ID)]
    .filter(({ Status, DesiredState }) => Status.State === "running" && DesiredState === "running")
    .sort((a, b) => a.Slot! - b.Slot!);
  const first = tasks[0]!;
  const told = completeAssignments(assignmentsOf(store, first.NodeID!), 1);
  const picture = applyToPicture(EMPTY_PICTURE, told);
  return {
    ...picture.services.get(ID)!.networks.find((on) => on.networkId === networkId),
    first,
    plain: tasks.map(({ Plain }) => !!Plain),
    address: addressOn(first, networkId)!,
    atEngine: (alias: string) => engineNames(picture, first.NodeID!)(first.ID, networkId, alias),
  };
}

Deno.test("only a single container that asks for nothing of the cluster is plain", async () => {
  await using world = await StackWorld.start();
  const asking = [
    { replicas: 2 },
    { mode: "global" },
    { update_config: { delay: "1s" } },
    { endpoint_mode: "vip" },
    { labels: { "fleet.source": "node-local" } },
  ];
  const files = [
    ...asking.map((deploy) => file({ deploy })),
    file({}, { "x-fleet-rules": "swarm" }),
  ];
  for (const [i, text] of files.entries()) {
    await up(world, text, `s${i}`);
    const { plain, vip, atEngine } = look(world, `s${i}_web`, `s${i}_default`);
    assert.deepEqual([plain[0], !!vip, atEngine("web")], [false, true, false], text);
  }
  await up(world, file());
  const { plain, vip, fixed, address, atEngine } = look(world);
  assert.deepEqual([plain, vip, fixed, atEngine("web")], [[true], undefined, address, true]);
});

for (const deploy of [{}, { endpoint_mode: "dnsrr" }]) {
  Deno.test(`a plain container keeps its address through updates and the loss of its node: ${JSON.stringify(deploy)}`, async () => {
    await using world = await StackWorld.start(2);
    await up(world, file({ deploy }));
    const before = look(world);
    await up(world, file({ deploy, image: "app:2" }));
    const updated = look(world);
    assert.notEqual(updated.first.ID, before.first.ID);
    assert.equal(updated.address, before.address);
    world.nodes.find(({ id }) => id === updated.first.NodeID)!.stop();
    await world.pass(300);
    const moved = look(world);
    assert.notEqual(moved.first.NodeID, updated.first.NodeID);
    assert.deepEqual([moved.address, moved.atEngine("web")], [before.address, true]);
  });
}

Deno.test("more replicas keep the container, which is plain again once it is replaced", async () => {
  await using world = await StackWorld.start();
  await up(world, file());
  const { first, address } = look(world);
  await up(world, file({ deploy: { replicas: 3 } }));
  const scaled = look(world);
  assert.deepEqual([scaled.first.ID, scaled.plain], [first.ID, [false, false, false]]);
  assert.ok(scaled.vip && scaled.vip !== address && !scaled.atEngine("web"));

  assert.match(await up(world, file()), /gets a plain container.*when it is next replaced/);
  assert.deepEqual([look(world).first.ID, look(world).vip], [first.ID, scaled.vip]);
  assert.match(await up(world, file({ image: "app:2" })), /gets a plain container.*Compose$/);
  assert.deepEqual([look(world).address, look(world).fixed], [scaled.vip, scaled.vip]);
});

Deno.test("a plain container with a port makes way for replicas, at the same address", async () => {
  await using world = await StackWorld.start();
  const ports = ["8080:80"];
  await up(world, file({ ports }));
  const { first, address } = look(world);
  const plan = await up(world, file({ ports, deploy: { replicas: 2 } }));
  assert.match(plan, /replaces 1 task because of its form/);
  const scaled = look(world);
  assert.notEqual(scaled.first.ID, first.ID);
  assert.deepEqual([scaled.plain, scaled.vip], [[false, false], address]);
  assert.match(await up(world, file({ ports })), /next replaced\n +those ports pass ufw/);
});

Deno.test("the engine loses a name that another stack's container means otherwise", async () => {
  await using world = await StackWorld.start();
  const networks = { default: {}, proxy: { aliases: ["store"] } };
  await up(world, file({ networks }, { networks: { proxy: { name: "proxy" } } }));
  assert.ok(look(world, "shop_web", "proxy").atEngine("web"));
  const external = { networks: { proxy: { external: true } } };
  await up(world, file({ networks: ["default", "proxy"] }, external), "blog");
  assert.deepEqual(["web", "store"].map(look(world, "shop_web", "proxy").atEngine), [false, true]);
  assert.equal(look(world, "blog_web", "proxy").atEngine("web"), false);
  assert.ok(look(world).atEngine("web"));
});
