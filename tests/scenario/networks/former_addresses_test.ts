/** An app gets its addresses again, with real agents in virtual time. */
import assert from "node:assert/strict";
import { addressOn } from "@/src/model/containers/plain.ts";
import { withFormerAddress } from "@/src/model/networks/former_addresses.ts";
import { type Network, subnetOf } from "@/src/model/networks/network.ts";
import { LiveWorld } from "../stacks/live_world.ts";

const APP = { image: "app:1", restart: "always" };
const SERVICES = {
  db: APP,
  dns: { ...APP, deploy: { endpoint_mode: "dnsrr" } },
  web: { ...APP, deploy: { replicas: 2 } },
};

/** The subnet, and the address to which the name of each service leads. */
function addresses(world: LiveWorld): string[] {
  const { store } = world.sim;
  const network = store.byName("network", "shop_default")!;
  const own = ["db", "dns"].map((key) => {
    const task = [...store.tasksOfService(world.service(key).ID)]
      .find(({ Status, DesiredState }) => Status.State === "running" && DesiredState === "running");
    return addressOn(task!, network.ID)!;
  });
  return [subnetOf(network), ...own, world.service("web").Endpoint!.VirtualIPs![0]!.Addr!];
}

async function down(world: LiveWorld): Promise<void> {
  const { code, text } = await world.fleet("down -p shop");
  assert.equal(code, 0, text);
}

Deno.test("after down and up, an app has its subnet and addresses, whatever came between", async () => {
  await using world = await LiveWorld.start(SERVICES, 2);
  const before = addresses(world);
  for (const other of ["blog", "wiki"]) {
    await down(world);
    const File = JSON.stringify({ services: { web: APP } });
    await world.sim.follow((await world.sim.client.deploy(other, { File })).Deployment!);
    await world.deploy({ [`a${other}`]: APP, ...SERVICES });
    assert.deepEqual(addresses(world), before);
  }
  const [cluster] = world.sim.store.all("cluster");
  assert.equal(cluster!.RemovedNetworks!.length, 1);
});

Deno.test("a service that is removed, or leaves the network, gets its address back", async () => {
  await using world = await LiveWorld.start(SERVICES);
  const before = addresses(world);
  await world.fleet("service rm shop_db shop_dns shop_web");
  await world.sim.pass(30);
  await world.deploy({ cache: APP, ...SERVICES });
  assert.deepEqual(addresses(world), before);
  await world.deploy({ ...SERVICES, db: { ...APP, network_mode: "none" } });
  await world.deploy(SERVICES);
  assert.deepEqual(addresses(world), before);
});

Deno.test("addresses outlast new containers and a change of the node", async () => {
  await using world = await LiveWorld.start(SERVICES, 2);
  const before = addresses(world);
  await world.deploy({ ...SERVICES, db: { ...APP, environment: { NEW: "1" } } });
  assert.deepEqual(addresses(world), before);
  const [task] = world.sim.store.tasksOfService(world.service("db").ID);
  await world.fleet(`node update --availability drain ${task!.NodeID}`);
  await world.sim.pass(60);
  assert.deepEqual(addresses(world), before);
});

Deno.test("a container on a dead node does not keep its address from the next up", async () => {
  await using world = await LiveWorld.start(SERVICES, 2);
  const before = addresses(world);
  const [task] = world.sim.store.tasksOfService(world.service("db").ID);
  world.sim.nodes.find(({ id }) => id === task!.NodeID)!.stop();
  await world.fleet("service rm shop_db shop_dns");
  await world.sim.pass(120);
  await world.deploy(SERVICES);
  assert.deepEqual(addresses(world), before);
});

Deno.test("an address is not shared with a container that still runs", async () => {
  await using world = await LiveWorld.start(SERVICES);
  world.sim.programs["slow:1"] = () => ({ stop: 9 });
  const services = { ...SERVICES, db: { ...APP, image: "slow:1" } };
  await world.deploy(services);
  const [, db] = addresses(world);
  await world.fleet("service rm shop_db");
  await world.deploy(services);
  assert.notEqual(addresses(world)[1], db);
});

Deno.test("a network remembers a bounded number of services", () => {
  let network = {} as Network;
  for (let i = 0; i < 200; i++) {
    network = withFormerAddress(network, { Service: `s${i}`, Addr: `10.0.0.${i}` });
  }
  assert.deepEqual([network.Former!.length, network.Former![0]!.Service], [128, "s72"]);
});
