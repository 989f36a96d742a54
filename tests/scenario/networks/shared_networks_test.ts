/** `fleet network share` in the store. `tests/lab/networks/shared_network_test.ts` has real engines. */
import assert from "node:assert/strict";
import { checkChange } from "@/src/core/access/changes.ts";
import { hostAccessOf } from "@/src/core/access/host_access.ts";
import { openEntrances } from "@/src/features/updates/job/core/open_entrances.ts";
import type { Person } from "@/src/model/access/person.ts";
import { Allocator } from "@/src/core/allocator/allocator.ts";
import { lackOf } from "@/src/core/scheduler/dependencies.ts";
import { fitOfTasks, misfitText } from "@/src/core/scheduler/fit.ts";
import { noteRemoval } from "@/src/features/stacks/networks/core/share_progress.ts";
import type {
  FoundNetwork,
  OwnContainer,
} from "@/src/features/stacks/networks/local_network.model.ts";
import { moveStandIns } from "@/src/features/backups/save/core/saved_networks.ts";
import { stateOf } from "@/src/features/backups/save/core/stack_state.ts";
import { fileWrites, specsToCreate } from "@/src/features/backups/restore/core/state_writes.ts";
import type { StackState } from "@/src/features/backups/records/model/stack_backup.ts";
import { subnetOf, withoutLength } from "@/src/model/networks/network.ts";
import type { OverlaySupport } from "@/src/model/nodes/node.ts";
import { statusOf } from "../../support/status.ts";
import type { Stack } from "@/src/features/stacks/records/model/stack.ts";
import { outsideText } from "@/src/model/networks/outside_words.ts";
import { forced } from "@/src/model/services/service.ts";
import { moveLines } from "@/src/features/volumes/moves/core/stack_move_lines.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { assignmentsOf } from "@/src/core/dispatcher/assignments.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Job } from "@/src/features/updates/job/model/update.ts";
import type { ClosedApp } from "@/src/model/calls/session.ts";
import { putJob } from "@/src/core/control/jobs.ts";

const Labels = { "com.docker.stack.namespace": "news" };
const Subnets = [{ Subnet: "172.18.0.0/16", Gateway: "172.18.0.1" }];

const container = (Name: string, Address: string, IsFixed = false): OwnContainer => (
  { ID: Name, Name, Address, IsFixed, Aliases: ["door"], Links: [], DriverOpts: {}, GwPriority: 0 }
);

const local = (more: Partial<FoundNetwork> = {}): FoundNetwork => ({
  NodeID: "n1",
  EngineID: "e1",
  Driver: "bridge",
  Internal: false,
  Options: {},
  Subnets,
  Containers: [container("nginx", "172.18.0.2", true)],
  TaskCount: 1,
  ...more,
});

class Cluster extends DataCluster {
  #allocator = new Allocator();

  constructor(nodes: readonly string[]) {
    super(nodes, "stay");
    this.#allocator.resync(this.store);
    this.store.onApply((changes) => changes.forEach((change) => this.#allocator.apply(change)));
  }

  override look(): boolean {
    const changes = this.#allocator.allocate(this.store, this.nowMs);
    this.commit(changes);
    return super.look() || changes.length > 0;
  }

  reportNetworks(id: string, Overlay: OverlaySupport): void {
    this.updateNode(id, (node) => ({ ...node, Description: { ...node.Description, Overlay } }));
  }

  share(...locals: FoundNetwork[]) {
    return this.perform("network.share", { name: "proxy", locals });
  }

  get proxy() {
    return this.store.byName("network", "proxy")!;
  }

  restore(state: StackState): void {
    for (const { method, args } of fileWrites(this.store, "news", state)) {
      this.perform(method, args);
    }
  }
}

/** `news_web` runs on the local network `proxy` of n1. */
async function news(): Promise<Cluster> {
  const cluster = new Cluster(["n1", "n2"]);
  const EngineBridges = [{ Name: "proxy", Internal: false, Subnets }];
  cluster.reportNetworks("n1", {
    EngineNetworks: ["proxy"],
    EngineBridges,
    Subnets: ["172.18.0.0/16"],
  });
  const Driver = { Name: "external", Options: { name: "proxy" } };
  const spec = { Name: "news_external_proxy", Labels, Driver };
  const Networks = [{ Target: cluster.perform("network.create", { spec }).id }];
  const TaskTemplate = { ContainerSpec: { Image: "good:1" }, Networks };
  cluster.addService({ Name: "news_web", Labels, TaskTemplate });
  await cluster.run();
  return cluster;
}

const addresses = (cluster: Cluster): string[] =>
  cluster.tasks().flatMap(({ NetworksAttachments = [] }) => NetworksAttachments)
    .flatMap(({ Addresses = [] }) => Addresses).sort();

Deno.test("tasks get addresses once the local network is gone, and a repeat changes nothing", async () => {
  const cluster = await news();
  const { Services, Containers } = cluster.share(local());
  assert.deepEqual([Services, Containers], [["news_web"], ["nginx"]]);
  await cluster.run();
  assert.deepEqual(addresses(cluster), ["172.18.0.2/16"]);
  assert.equal(cluster.proxy.Gateways, undefined);
  assert.deepEqual(cluster.share(local()).Services, []);

  cluster.write((tx) => noteRemoval(tx, cluster.proxy.ID, "n1"));
  await cluster.run();
  assert.equal(new Set(addresses(cluster)).size, 2);
  assert.equal(cluster.proxy.Gateways?.["n1"], "172.18.0.1");
  const { PreviousSpec, Spec } = cluster.store.byName("service", "news_web")!;
  assert.deepEqual(PreviousSpec?.TaskTemplate?.Networks, Spec.TaskTemplate?.Networks);
});

const ONE_SHOTS = {
  "a finished service": { Mode: { Replicated: { Replicas: 1 } }, work: "completes" },
  "a failed service": { Mode: { Replicated: { Replicas: 1 } }, work: "fails" },
  "a finished job": { Mode: { ReplicatedJob: {} }, work: "completes" },
} as const;

for (const [name, { Mode, work }] of Object.entries(ONE_SHOTS)) {
  Deno.test(`${name} does not run again, and its next run is on the shared network`, async () => {
    const cluster = await news();
    const service = () => cluster.store.byName("service", "news_import")!;
    const runs = () => [...cluster.store.tasksOfService(service().ID)];
    const { TaskTemplate: web } = cluster.store.byName("service", "news_web")!.Spec;
    const TaskTemplate = { ...web, RestartPolicy: { Condition: "none" as const } };
    cluster.work = ({ ServiceID }) => ServiceID === service().ID ? work : "runs";
    cluster.addService({ Name: "news_import", Labels, Mode, TaskTemplate });
    await cluster.run();
    const before = runs().map(({ ID }) => ID);

    const { Services } = cluster.share(local());
    cluster.write((tx) => noteRemoval(tx, cluster.proxy.ID, "n1"));
    await cluster.run();
    assert.deepEqual(runs().map(({ ID }) => ID), before);
    assert.deepEqual(Services, ["news_web"]);
    // Services that depend on it must be able to start.
    const lack = lackOf(service(), runs(), "service_completed_successfully");
    assert.equal(lack === undefined, work === "completes");

    const { ID: id, Version, Spec } = service();
    cluster.perform("service.update", { id, version: Version.Index, spec: forced(Spec) });
    await cluster.run();
    const next = runs().find(({ ID }) => !before.includes(ID))!;
    assert.equal(next.Spec.Networks?.[0]?.Target, cluster.proxy.ID);
  });
}

Deno.test("the plan of a move does not promise the start of a finished service", async () => {
  const cluster = await news();
  cluster.work = () => "completes";
  const TaskTemplate = {
    ContainerSpec: { Image: "good:1" },
    RestartPolicy: { Condition: "none" as const },
  };
  cluster.addService({ Name: "news_import", Labels, TaskTemplate });
  await cluster.run();
  assert.deepEqual(
    moveLines(cluster.store, [], ["news_import"], cluster.store.get("node", "n2")!),
    [
      "service news_import: has finished, and its next run is on n2",
    ],
  );
});

Deno.test("the status names the containers outside fleet that lose an app with a standby", async () => {
  const cluster = await news();
  cluster.updateNode("n2", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "pause" } }));
  cluster.share(local());
  cluster.write((tx) => noteRemoval(tx, cluster.proxy.ID, "n1"));
  await cluster.run();
  const named = () => statusOf(cluster.store, cluster.nowMs).Apps[0]!.OutsideContainers;
  assert.equal(named(), undefined);
  const Standby = { EveryMs: 60_000, TakeOverMs: 60_000 };
  cluster.write((tx) =>
    tx.create("stack", { ID: "news", Rules: "swarm", Data: [], Standby } as unknown as Stack)
  );
  assert.deepEqual(named(), [{ Network: "proxy", Machine: "n1", Names: ["nginx"] }]);
  assert.match(
    outsideText("news", named()![0]!),
    /\(nginx\) find news by name only while it runs on n1/,
  );
});

Deno.test("a refusal leaves all as it was", async () => {
  const cluster = await news();
  const other = { NodeID: "n2", TaskCount: 0 };
  const icc = { "com.docker.network.bridge.enable_icc": "false" };
  const refusals: [FoundNetwork[], RegExp][] = [
    [[], /no node has a network proxy/],
    [[local({ Driver: "macvlan" })], /only a bridge can be shared/],
    [[local({ Options: icc })], /enable_icc=false, which a network of the cluster would lose/],
    [
      [local(), local({ ...other, Internal: true })],
      /only some of the networks proxy are internal/,
    ],
    [
      [local(), local({ ...other, Containers: [container("dns", "172.18.0.2", true)] })],
      /container dns of n2 has the fixed address 172.18.0.2, which is not free/,
    ],
  ];
  for (const [locals, words] of refusals) assert.throws(() => cluster.share(...locals), words);
  assert.equal(cluster.proxy, undefined);
  assert.ok(cluster.store.byName("network", "news_external_proxy"));
});

Deno.test("apps avoid a node that uses the subnet, and the plan says so", async () => {
  const cluster = await news();
  cluster.reportNetworks("n2", { Subnets: ["172.18.0.0/16"] });
  assert.match(cluster.share(local()).Warnings.join("\n"), /apps on proxy cannot run on n2/);
  const web = cluster.tasks().filter(({ ServiceID }) => ServiceID);
  const fit = fitOfTasks(cluster.store, web, cluster.store.get("node", "n2")!);
  assert.match(fit.fits ? "" : misfitText(fit), /addresses of 172.18.0.0\/16.*renumber proxy/);
});

Deno.test("a backup brings the network back on a new machine, local or shared", async () => {
  const cluster = await news();
  const whileLocal = stateOf(cluster.store, "news");
  const first = new Cluster(["new"]);
  first.restore(whileLocal);
  const { Spec } = first.store.byName("network", "news_external_proxy")!;
  assert.equal(Spec.Driver?.Options?.["node"], "new");
  assert.deepEqual(Spec.IPAMOptions?.Config, Subnets);

  cluster.share(local());
  const second = new Cluster(["new"]);
  second.restore(stateOf(cluster.store, "news"));
  assert.equal(subnetOf(second.proxy), "172.18.0.0/16");
  // The older backup names a stand-in, whose place the shared network has taken.
  assert.deepEqual(fileWrites(second.store, "news", whileLocal), []);
  const [web] = specsToCreate(second.store, whileLocal);
  assert.equal(web!.TaskTemplate?.Networks?.[0]?.Target, second.proxy.ID);
});

Deno.test("after the loss of all machines, the one that is left gets the local network", async () => {
  const cluster = await news();
  cluster.write((tx) => moveStandIns(tx, "n2"));
  const { Spec } = cluster.store.byName("network", "news_external_proxy")!;
  assert.equal(Spec.Driver?.Options?.["node"], "n2");
  assert.deepEqual(Spec.IPAMOptions?.Config, Subnets);
});

Deno.test("a shared network is for administrators, like the local one", async () => {
  const cluster = await news();
  const deployer = { name: "dan", role: "deployer", stacks: ["*"] } as unknown as Person;
  assert.throws(() =>
    checkChange(cluster.store, deployer, "network.share", { name: "proxy", locals: [local()] })
  );
  cluster.share(local());
  const { Spec } = cluster.store.byName("service", "news_web")!;
  assert.equal(hostAccessOf(cluster.store, Spec), "its hosts' network proxy");
});

Deno.test("a safe update closes the network on nodes that can, and names the others", async () => {
  const cluster = await news();
  const entrances = () =>
    openEntrances(cluster.store, "news", [cluster.store.byName("service", "news_web")!.Spec]);
  assert.match(entrances().join(), /the network proxy, because n1 has no nftables for bridges/);
  cluster.reportNetworks("n1", { ClosesApps: true, EngineLans: ["proxy"] });
  assert.deepEqual(entrances(), ["the network proxy, which is a LAN"]);
  cluster.reportNetworks("n1", { ClosesApps: true });
  assert.deepEqual(entrances(), []);
});

Deno.test("a service without a network is no entrance for visitors", async () => {
  const cluster = await news();
  const entrancesOn = (Name: string) => {
    const tx = new Transaction(cluster.store, cluster.nowMs);
    tx.create("network", { ID: Name, Spec: { Name } });
    const spec = { Name: "news_job", TaskTemplate: { Networks: [{ Target: Name }] } };
    return openEntrances(tx, "news", [spec]);
  };
  assert.deepEqual(entrancesOn("host"), ["news_job, which is on its host's network"]);
  assert.deepEqual(entrancesOn("none"), []);
});

Deno.test("the nodes on a closed app's networks learn where it can be reached", async () => {
  const cluster = await news();
  const service = () => cluster.store.byName("service", "news_web")!;
  const told = (nodeId: string): ClosedApp | undefined => {
    // Only the existence of the update's job matters here.
    const tx = new Transaction(cluster.store, cluster.nowMs);
    putJob(tx, { ID: "u", Kind: "update", Stack: "news" } as Job);
    tx.update("service", { ...service(), Hold: "closed" });
    const item = assignmentsOf(tx, nodeId).get("closed/news");
    return item?.kind === "closed" ? item.app : undefined;
  };
  assert.deepEqual(told("n1"), {
    addresses: [],
    gateways: [],
    localNetworks: ["proxy"],
    admitsHost: false,
  });
  assert.equal(told("n2"), undefined);

  cluster.share(local());
  cluster.write((tx) => noteRemoval(tx, cluster.proxy.ID, "n1"));
  await cluster.run();
  const virtual = withoutLength(service().Endpoint!.VirtualIPs![0]!.Addr!);
  assert.ok(told("n1")!.addresses.includes(virtual));
  assert.ok(!told("n1")!.addresses.includes("172.18.0.2"));
  assert.ok(told("n1")!.gateways.includes("172.18.0.1"));
});
