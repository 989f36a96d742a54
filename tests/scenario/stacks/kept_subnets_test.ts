/** The subnet of a takeover in plans and deployments. renumbering_test.ts has the tasks' side. */
import assert from "node:assert/strict";
import type { DeployAnswer } from "@/src/features/stacks/request/request.model.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { keptSubnetOf } from "@/src/model/networks/kept_subnets.ts";
import type { IPAMConfig } from "@/src/model/networks/network.ts";
import type { OverlaySupport } from "@/src/model/nodes/node.ts";
import { World } from "./world.ts";

const NAME = "shop_default";
const OLD = { Subnet: "172.18.0.0/16", Gateway: "172.18.0.1" };
const FILE = "services: {web: {image: busybox}}\n";

function takeOver(
  world: World,
  { File = FILE, old = OLD, DryRun = false } = {},
): Promise<DeployAnswer> {
  const networks = { Networks: [NAME], Subnets: [old.Subnet], Addresses: { [NAME]: old } };
  const Takeover = { Containers: [], Volumes: {}, ...networks };
  return world.deploy({ File, DryRun, Takeover, Resolve: "never" });
}

const addresses = (world: World): IPAMConfig =>
  world.store.byName("network", NAME)!.IPAMOptions!.Config![0]!;

function report(world: World, Hostname: "h1" | "h2", Overlay: OverlaySupport): void {
  world.change((tx) => {
    const first = tx.get("node", "node1")!;
    const node = { ...first, Description: { ...first.Description, Hostname, Overlay } };
    if (Hostname === "h1") tx.update("node", node);
    else tx.create("node", { ...node, ID: "node2" });
  });
}

async function downAndUp(world: World, as?: string): Promise<string> {
  await world.fleet("down -p shop");
  assert.equal(world.store.byName("network", NAME), undefined);
  return (await world.deploy({ File: FILE, Resolve: "never" }, as)).Warnings.join();
}

Deno.test("the subnet outlives down and the join of a node that uses it, but not a renumbering", async () => {
  await using world = new World();
  report(world, "h1", { Subnets: [OLD.Subnet] });
  const { Plan } = await takeOver(world, { DryRun: true });
  assert.equal(Plan.Lines[0], `network ${NAME}: is created, and keeps the subnet ${OLD.Subnet}`);
  report(world, "h1", {});
  await takeOver(world);
  assert.deepEqual(keptSubnetOf(stateOf(world.store, "shop").Networks[0]!), { ...OLD, Node: "h1" });
  report(world, "h2", { Subnets: [OLD.Subnet] });
  assert.doesNotMatch(await downAndUp(world), /subnet/);
  assert.deepEqual(addresses(world), OLD);
  await world.ask("POST", `/fleet/networks/${NAME}/renumber`, {});
  await downAndUp(world);
  assert.match(addresses(world).Subnet!, /^10\./);
});

Deno.test("a takeover names what is in the way of the subnet, and takes another", async () => {
  const other = {
    Name: "other",
    Driver: "overlay",
    IPAM: { Config: [{ Subnet: "172.18.4.0/24" }] },
  };
  const cases: [string, (world: World) => unknown][] = [
    ["node h2", (world) => report(world, "h2", { Subnets: [OLD.Subnet] })],
    ["node h2", (world) => report(world, "h2", { Routes: ["172.18.4.0/24"] })],
    ["node h2", (world) => report(world, "h2", { Resolvers: ["172.18.4.4"] })],
    ["network other", (world) => world.ask("POST", "/networks/create", other)],
  ];
  for (const [user, prepare] of cases) {
    await using world = new World();
    await prepare(world);
    const { Warnings } = await takeOver(world);
    assert.match(
      Warnings.join(),
      new RegExp(`cannot keep the subnet ${OLD.Subnet}, because ${user} uses`),
    );
    assert.match(addresses(world).Subnet!, /^10\./);
  }
});

Deno.test("the file's own subnet wins, and keeps the gateway if it is the old one", async () => {
  const old = { ...OLD, Gateway: "172.18.5.0" };
  for (const wanted of [old, { Subnet: "172.30.0.0/24", Gateway: "172.30.0.1" }]) {
    await using world = new World();
    const File = `${FILE}networks: {default: {ipam: {config: [{subnet: ${wanted.Subnet}}]}}}`;
    await takeOver(world, { File, old });
    assert.deepEqual(addresses(world), wanted);
  }
});

Deno.test("a deployer keeps no subnet that is public or that a node uses", async () => {
  await using world = new World();
  await takeOver(world);
  await downAndUp(world, "dora");
  assert.deepEqual(addresses(world), OLD);
  const { Labels } = world.store.byName("network", NAME)!.Spec;
  report(world, "h2", { Subnets: [OLD.Subnet] });
  assert.match(await downAndUp(world, "dora"), /cannot keep the subnet/);
  for (const gateway of ["172.18.0.1/16", "192.0.2.1/24"]) {
    const body = {
      Name: "shop_x",
      Driver: "overlay",
      Labels: { ...Labels, "io.fleet.gateway": gateway },
    };
    await assert.rejects(world.ask("POST", "/networks/create", body, "dora"), /keep this subnet/);
  }
});
