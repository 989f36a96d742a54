/** Services that share namespaces or volumes, through the orchestrator, the scheduler and rights. */
import assert from "node:assert/strict";
import { companions } from "@/src/core/data/failover/companions.ts";
import { moveTargets } from "@/src/core/data/jobs/move_targets.ts";
import { desiredStack } from "@/src/core/stack/convert/desired.ts";
import { load } from "@/src/core/stack/test_support.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { DataCluster } from "../../support/data_cluster.ts";
import { specOf, withContainer, world } from "../access/accounts_world.ts";

const BEHIND = "network_mode: service:vpn";
const on = (node: string) => `deploy: {placement: {constraints: [node.hostname==${node}]}}`;

class Cluster extends DataCluster {
  constructor() {
    super(["n1", "n2", "n3"], "stay");
  }

  async deploy(services: Record<string, string>): Promise<this> {
    const lines = Object.entries(services).map(([name, keys]) => `  ${name}: {image: x, ${keys}}`);
    const { file } = await load(`volumes: {a: , b: }\nservices:\n${lines.join("\n")}`);
    for (const given of desiredStack("s", file).services) {
      const spec = { ...given, TaskTemplate: { ...given.TaskTemplate, Networks: [] } };
      if (this.store.byName("service", spec.Name!)) this.change(spec.Name!, () => spec);
      else this.addService(spec);
      this.settle();
    }
    await this.run();
    return this;
  }

  running(name: string): Task[] {
    return this.tasks(`s_${name}`)
      .filter(({ Status, DesiredState }) =>
        Status.State === "running" && DesiredState === "running"
      );
  }

  /** Asserts that `app` has joined the running task of `vpn`, and returns their node. */
  async together(): Promise<string> {
    await this.run();
    const [[vpn], [app, other]] = [this.running("vpn"), this.running("app")];
    assert.ok(vpn && app && !other, [this.places("s_vpn"), this.places("s_app")].join());
    assert.deepEqual([app.Joins![0]!.TaskID, app.NodeID], [vpn.ID, vpn.NodeID]);
    return vpn.NodeID!;
  }
}

Deno.test("a member follows its owner through a crash, updates, a drain and a lost node", async () => {
  const cluster = await new Cluster().deploy({ vpn: "", app: BEHIND });
  cluster.report(cluster.running("vpn")[0]!.ID, { State: "failed" });
  await cluster.together();
  for (const order of ["stop-first", "start-first"]) {
    const vpn = `user: ${order}, deploy: {update_config: {order: ${order}}}`;
    await cluster.deploy({ vpn, app: `${BEHIND}, ${vpn}` });
    await cluster.together();
    assert.equal(cluster.service("s_app").UpdateStatus?.State, "completed");
  }
  const first = await cluster.together();
  cluster.updateNode(first, (node) => ({ ...node, Spec: { Availability: "drain" } }));
  const second = await cluster.together();
  cluster.lose(second);
  assert.equal(new Set([first, second, await cluster.together()]).size, 3);
  cluster.scale("s_vpn", 0);
  await cluster.run();
  assert.deepEqual(cluster.places("s_app"), ["waiting for s_vpn (no task yet)"]);
});

Deno.test("a member keeps its container through a reboot, but not if only its owner restarts", async () => {
  const cluster = await new Cluster().deploy({ vpn: "", app: BEHIND });
  const ids = () => ["vpn", "app"].map((name) => cluster.running(name)[0]!.ID);
  const [vpn, app] = ids() as [string, string];
  const start = (id: string, PID: number) => {
    cluster.report(id, { State: "running", Message: "started", ContainerStatus: { PID } });
    cluster.settle();
  };
  for (const id of ids()) cluster.report(id, { State: "running", Message: "waits to restart" });
  cluster.settle();
  start(vpn, 10);
  start(app, 11);
  assert.deepEqual(ids(), [vpn, app]);
  start(vpn, 12);
  await cluster.together();
  assert.notEqual(ids()[1], app);
});

Deno.test("a member's constraints, reservations and data choose the owner's first node", async () => {
  const memory = "deploy: {resources: {reservations: {memory: 600M}}}";
  for (const needs of [on("n3"), memory, "volumes: [b:/b]"]) {
    const cluster = new Cluster();
    cluster.put("n3", "s_b");
    for (const [id, MemoryBytes] of [["n1", 1e9], ["n2", 1e9], ["n3", 2e9]] as const) {
      cluster.updateNode(id, (node) => ({
        ...node,
        Description: { ...node.Description, Resources: { MemoryBytes } },
      }));
    }
    await cluster.deploy({ vpn: `volumes: [a:/a], ${memory}`, app: `${BEHIND}, ${needs}` });
    assert.equal(await cluster.together(), "n3");
    assert.equal(cluster.tasks().length, 2);
  }
});

Deno.test("a chain of owners moves for a new member, and an impossible update stops nothing", async () => {
  const base = { vpn: "", app: BEHIND };
  const cluster = await new Cluster().deploy(base);
  await cluster.deploy({ ...base, watch: `pid: service:app, ${on("n2")}` });
  assert.deepEqual([await cluster.together(), ...cluster.places("s_watch")], ["n2", "n2"]);
  const ids = () => ["vpn", "app", "watch"].map((name) => cluster.running(name)[0]!.ID);
  const before = ids();
  await cluster.deploy({ ...base, watch: `pid: service:app, ${on("n9")}` });
  assert.deepEqual(ids(), before);
});

Deno.test("the group waits for a member's data, and returns to it", async () => {
  const cluster = await new Cluster().deploy({ vpn: "", app: `${BEHIND}, volumes: [b:/b]` });
  const home = await cluster.together();
  cluster.lose(home);
  await cluster.run();
  assert.match(cluster.places("s_app")[0]!, /^waits for volume s_b on n1, which is down/);
  cluster.setNodeState(home, "ready");
  assert.equal(await cluster.together(), home);
});

Deno.test("a group's data moves as one, and no member takes an owner from its data", async () => {
  const [vpn, app] = ["volumes: [a:/a]", `${BEHIND}, volumes: [b:/b]`];
  const cluster = await new Cluster().deploy({ vpn, app });
  await cluster.deploy({ vpn, app, watch: `pid: service:vpn, ${on("n3")}` });
  assert.equal(await cluster.together(), "n1");
  assert.match(cluster.places("s_watch").join(), /fleet volume move s_[ab] n3$/);
  assert.deepEqual(companions(cluster.store, "s_a", "n1"), ["s_a", "s_b"]);
  assert.deepEqual(moveTargets(cluster.store, "s_a", "n1").map(({ ID }) => ID), ["n3"]);
});

Deno.test("services with data on two nodes name the move that unites them", async () => {
  const [vpn, app] = ["volumes: [a:/a]", "volumes: [b:/b]"];
  const cluster = await new Cluster().deploy({ vpn, app });
  const [home] = cluster.places("s_vpn");
  await cluster.deploy({ vpn, app: `${app}, ${BEHIND}` });
  assert.match(cluster.places("s_app").join(), new RegExp(`fleet volume move s_b ${home}`));
  assert.deepEqual(cluster.running("app"), [], "it runs with a network of its own");
});

Deno.test("an owner that has ended gives its volumes, and runs again after a move", async () => {
  const cluster = new Cluster();
  cluster.work = ({ ServiceID }) => ServiceID === "s_files" ? "completes" : "runs";
  await cluster.deploy({ files: "restart: on-failure", app: "volumes_from: [files]" });
  cluster.lose(cluster.running("app")[0]!.NodeID!);
  await cluster.run();
  assert.deepEqual([cluster.running("app").length, cluster.tasks("s_files").length], [1, 2]);
});

Deno.test("further replicas of an owner spread, and global services pair up on each node", async () => {
  const global = "deploy: {mode: global}";
  const cluster = await new Cluster().deploy({
    ...{ vpn: "deploy: {replicas: 3}", app: BEHIND },
    ...{ each: global, side: `pid: service:each, ${global}` },
  });
  assert.equal(new Set(cluster.places("s_vpn")).size, 3);
  assert.equal(new Set(cluster.running("side").map(({ Joins }) => Joins![0]!.TaskID)).size, 3);
});

Deno.test("a service joins only an owner that names it", async () => {
  const cluster = await new Cluster().deploy({ vpn: "", app: BEHIND });
  await cluster.deploy({ vpn: "cap_add: [NET_ADMIN]" });
  assert.match(cluster.places("s_app").join(), /^waiting for s_vpn \(it does not let s_app join/);
});

Deno.test("sharing gives a deployer neither the host, nor another stack, nor an owner's rights", async () => {
  const { root, update } = await world();
  const vpn = specOf("shop_vpn", "shop", { CapabilityAdd: ["CAP_NET_ADMIN"] });
  const Labels = { ...vpn.Labels, "io.fleet.joined-by": "shop_web" };
  for (const spec of [{ ...vpn, Labels }, specOf("shop_web", "shop"), specOf("bank_db", "bank")]) {
    await root("POST", "/services/create", spec);
  }
  for (
    const [role, pid, why] of [
      ["deployer", "host", /pid: host, which amounts to root/],
      ["deployer", "container:any", /amounts to root/],
      ["deployer", "service:shop_vpn", /NET_ADMIN through shop_vpn/],
      ["administrator", "service:bank_db", /not in its stack/],
      ["administrator", "host", /fleet policy set --privileged/],
      ["administrator", "service:shop_vpn", /Warnings/],
      ["deployer", "service:shop_other", /NET_ADMIN through shop_vpn/],
    ] as const
  ) {
    const container = { Labels: { "io.fleet.pid": pid } };
    assert.match(
      (await update(role, "shop_web", (spec) => withContainer(spec, container))).text,
      why,
    );
  }
});
