/** A standby leaves a node on which its app could not start. The first choice is n2. */
import assert from "node:assert/strict";
import { statusOf } from "../../support/status.ts";
import { unwantedCopies } from "@/src/features/volumes/standby/core/unwanted_copies.ts";
import { Cluster, SHOP } from "./standby_cluster.ts";

const APP = { ...SHOP, web: "ports: [{target: 80, published: 80, mode: host}]" };
const NGINX = { "tcp/80": "nginx (pid 7)" };
const RECHECK_MS = 30 * 60_000;

const stateOf = (cluster: Cluster): string =>
  `${cluster.state()["State"]} ${cluster.state()["Node"] ?? cluster.state()["Reasons"]}`;

const unwantedOn = ({ store }: Cluster): string =>
  [...new Set(unwantedCopies(store).map(({ nodeId }) => nodeId))].join();

const fateOf = ({ store, nowMs }: Cluster): string =>
  statusOf(store, nowMs).Apps[0]!.IfMachineDies[0]!.Kind;

/** Makes the copies of a minute later, and drops those that are not needed. */
async function copyAgain(cluster: Cluster): Promise<void> {
  cluster.nowMs += 60_000;
  await cluster.prepare();
  for (const { volume, nodeId } of unwantedCopies(cluster.store)) {
    cluster.perform("volume.copied", { name: volume, lost: nodeId });
  }
}

Deno.test("a new standby passes over a node with a program at the app's port", async () => {
  const cluster = await new Cluster().up(APP);
  cluster.portUsers = NGINX;
  cluster.withFreePorts.add("n3");
  await cluster.withStandby();
  assert.equal(stateOf(cluster), "ready n3");
  assert.deepEqual([...cluster.images], ["n3 x:1"]);
  await cluster.cutPower();
  assert.equal(cluster.nodes(APP), "n3");
});

Deno.test("a new standby passes over a node whose data disk has failed", async () => {
  const cluster = await new Cluster().up(APP);
  cluster.withFailedDisk.add("n2");
  await cluster.withStandby();
  assert.equal(stateOf(cluster), "ready n3");
});

Deno.test("a standby leaves a blocked node, whose copy stays until the new one is whole", async () => {
  const cluster = await (await new Cluster().up(APP)).withStandby();
  cluster.portUsers = NGINX;
  cluster.withFreePorts.add("n3");
  await cluster.clock.advance(2 * RECHECK_MS);
  assert.equal(stateOf(cluster), "preparing n3");
  assert.equal(unwantedOn(cluster), "");
  assert.equal(fateOf(cluster), "stays-down");
  await cluster.prepare();
  assert.equal(stateOf(cluster), "ready n3");
  assert.equal(unwantedOn(cluster), "n2");
  assert.equal(fateOf(cluster), "fails-over");
});

Deno.test("a standby leaves a node on which a plain container uses its data", async () => {
  const cluster = await (await new Cluster().up(APP)).withStandby();
  cluster.strangers.set("n2", "mine");
  await copyAgain(cluster);
  await copyAgain(cluster);
  assert.equal(stateOf(cluster), "ready n3");
  await cluster.cutPower();
  assert.equal(cluster.nodes(APP), "n3");
});

Deno.test("a standby stays while all nodes are blocked, and takes the first free one", async () => {
  const cluster = await (await new Cluster(["n1", "n2", "n3", "n4"]).up(APP)).withStandby();
  cluster.portUsers = NGINX;
  await cluster.clock.advance(RECHECK_MS);
  for (let minute = 0; minute < 5; minute++) await copyAgain(cluster);
  assert.equal(stateOf(cluster), "prevented taken-port");
  assert.deepEqual([...cluster.images], ["n2 x:1"]);
  cluster.withFreePorts.add("n4");
  await copyAgain(cluster);
  await copyAgain(cluster);
  assert.equal(stateOf(cluster), "ready n4");
});

Deno.test("a standby stays on the only node that the app's constraints allow", async () => {
  const db = "volumes: [db:/d], deploy: {placement: {constraints: [node.hostname!=n3]}}";
  const cluster = await new Cluster().up({ ...APP, db });
  cluster.portUsers = NGINX;
  cluster.withFreePorts.add("n3");
  await cluster.withStandby();
  assert.equal(stateOf(cluster), "prevented taken-port");
});

Deno.test("a standby stays with its copy while the app's machine is down", async () => {
  const cluster = await (await new Cluster().up(APP)).withStandby();
  cluster.lose("n1");
  cluster.strangers.set("n2", "mine");
  await cluster.clock.advance(2 * RECHECK_MS);
  assert.equal(cluster.state()["Node"], "n2");
});

Deno.test("of two copies, the failover takes the one on which the app can start", async () => {
  const cluster = await new Cluster().up(APP);
  cluster.perform("volume.update", { name: "s_db", plan: { Count: 3 } });
  cluster.set("n2", { Spec: { Availability: "pause" } });
  await cluster.withStandby();
  cluster.set("n2", { Spec: { Availability: "active" } });
  cluster.strangers.set("n3", "mine");
  await copyAgain(cluster);
  await copyAgain(cluster);
  await cluster.cutPower();
  assert.equal(cluster.nodes(APP), "n2");
});

Deno.test("apps that share data leave a node that is blocked for one of them", async () => {
  const cluster = await new Cluster().up(APP);
  await cluster.up({ reader: "volumes: [/srv/files:/d]" }, "x:1", "other");
  cluster.perform("stack.standby", { name: "other" });
  await cluster.withStandby();
  cluster.portUsers = NGINX;
  cluster.withFreePorts.add("n3");
  await cluster.clock.advance(RECHECK_MS);
  await copyAgain(cluster);
  assert.equal(stateOf(cluster), "ready n3");
});
