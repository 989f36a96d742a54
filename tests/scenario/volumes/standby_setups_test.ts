/** An app's standby beside other apps' data, and after changes of the app's own data. */
import assert from "node:assert/strict";
import { statusOf } from "../../support/status.ts";
import { failoverPlan } from "@/src/features/volumes/standby/core/failover_plans.ts";
import { dueCopies } from "@/src/features/volumes/standby/core/due_copies.ts";
import { splitByApp } from "@/src/features/volumes/standby/core/failover_job.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { checkpoints } from "@/src/features/volumes/checkpoints/checkpoint_records.core.ts";
import { dataAdvice } from "@/src/model/data/data_waits.ts";
import { jobsOfKind } from "@/src/model/job.ts";
import { RULES_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import { failoverText } from "@/src/model/stacks/standby_words.ts";
import { Cluster, SHOP } from "./standby_cluster.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

const ON_N2 = "deploy: {placement: {constraints: [node.hostname==n2]}}";

/** The node of the standby if another app has this mount on n2, which is the first choice. */
async function standbyBeside(mount: string): Promise<unknown> {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  cluster.put("n2", mount.split(":")[0]!);
  await cluster.up({ neighbour: `volumes: ["${mount}"], ${ON_N2}` }, "x:1", "other");
  await cluster.prepare();
  await cluster.cutPower();
  return cluster.nodes({ db: "", files: "" });
}

Deno.test("a copy never replaces a folder that has another app's data inside", async () => {
  assert.equal(await standbyBeside("/srv/files/theirs:/d"), "n3");
  assert.equal(await standbyBeside("/srv/files/theirs:/d:ro"), "n2");
  assert.equal(await standbyBeside("/srv:/d"), "n2");
});

Deno.test("the copies go on when a part of a removed service's data is deleted", async () => {
  const cluster = await new Cluster().up({ ...SHOP, files: "volumes: [/srv/files:/d, logs:/l]" });
  await cluster.withStandby();
  cluster.perform("service.remove", { id: cluster.store.byName("service", "s_files")!.ID });
  await cluster.run();
  cluster.disks.get("n1")!.delete("s_logs");
  await cluster.run();
  await cluster.prepare();
  assert.deepEqual([cluster.state()["State"], cluster.sets()], ["ready", ["/srv/files s_db"]]);
});

Deno.test("a failover that only new data prevents names that data, and no backup", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  await cluster.up({ ...SHOP, logs: "volumes: [logs:/d]" });
  await cluster.cutPower();
  assert.deepEqual(failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] }), {
    App: "s",
    Kind: "refused",
    Reason: "only volume s_logs of s has no copy yet: start n1, " +
      "or give that data up with fleet volume reset s_logs and try again",
  });
  cluster.perform("volume.reset", { name: "s_logs" });
  const { Kind } = failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] });
  assert.equal(Kind, "from-copies");
});

Deno.test("the copies go on while a backup waits for its turn, runs, or has stopped the app", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const dueDuring = (Phase: "wait" | "run" | "stop"): number => {
    const Job = { ID: "j", Kind: "backup", NodeID: "n1", StartedAt: "", Phase } as const;
    cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "s_db")!, Job }));
    return dueCopies(cluster.store, cluster.nowMs + 60_000).length;
  };
  assert.deepEqual([dueDuring("wait"), dueDuring("run"), dueDuring("stop")], [1, 1, 1]);
});

Deno.test("nothing promises a failover while a safe update also holds data without a copy", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const Reserved = { ID: "u", Kind: "update", Stack: "s", StartedAt: "", NodeID: "n1" } as const;
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "s_db")!, Reserved }));
  assert.equal(
    statusOf(cluster.store, cluster.nowMs).Apps[0]!.IfMachineDies[0]!.Kind,
    "fails-over",
  );
  cluster.write((tx) => tx.create("volume", { ID: "other", Places: [{ NodeID: "n3" }], Reserved }));
  const [app] = statusOf(cluster.store, cluster.nowMs).Apps;
  assert.deepEqual(app!.IfMachineDies, [
    { Machine: "n1", Kind: "stays-down", Obstacle: { Kind: "updating" } },
  ]);
  await cluster.cutPower();
  assert.deepEqual(cluster.state()["Reasons"], ["updating"]);
  const plan = failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] });
  assert.match(plan.Kind === "refused" ? plan.Reason : "", /start n1, or .* fleet stack cancel s/);
});

Deno.test("a standby is not ready while a plain container uses the data's path on its node", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const copy = { ...cluster.store.get("volume", "s_db")!.Copies![0]!, Stranger: "mine" };
  cluster.perform("volume.copied", { name: "/srv/files", copy, others: { s_db: 1 } });
  assert.deepEqual(cluster.state(), { State: "prevented", Reasons: ["stranger"] });
  const [app] = statusOf(cluster.store, cluster.nowMs).Apps;
  assert.equal(app!.IfMachineDies[0]!.Kind, "stays-down");
  cluster.nowMs += 60_000;
  await cluster.prepare();
  assert.equal(cluster.state()["State"], "ready");
});

Deno.test("a failover that a plain container holds up names that container", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const copy = { ...cluster.store.get("volume", "s_db")!.Copies![0]!, Stranger: "mine" };
  cluster.perform("volume.copied", { name: "/srv/files", copy, others: { s_db: 1 } });
  cluster.lose("n1");
  cluster.perform("volume.take-over", { name: "s_db", nodeId: "n2" });
  await cluster.run();
  const waiting = cluster.tasks().filter(({ Status }) => Status.State === "pending");
  const advice = waiting.flatMap((task) => dataAdvice(task) ?? []);
  assert.deepEqual(advice.find(({ problem }) => problem.includes("s_db")), {
    problem: "waits for the copy of volume s_db, because container mine on n2 uses the app's data",
    advice: "stop that container",
  });
});

Deno.test("the folder that a project has left holds up neither its standby nor its move", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  cluster.disks.get("n1")!.delete("/srv/files");
  cluster.put("n1", "/srv/moved");
  await cluster.up({ ...SHOP, files: "volumes: [/srv/moved:/d]" });
  await cluster.prepare();
  assert.deepEqual([cluster.state()["State"], cluster.sets()], ["ready", ["/srv/moved s_db"]]);
  cluster.perform("stack.move", { name: "s", to: "n3" });
  const moving = [...cluster.store.all("volume")].filter(reservedMove).map(({ ID }) => ID);
  assert.deepEqual(moving.sort(), ["/srv/moved", "s_db"]);
});

Deno.test("no failover brings back the data that an undone update has set aside", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const parts = [{ Name: "s_db", NodeID: "n1", Slots: ["s_db.1"] }];
  cluster.write((tx) => {
    const context = { tx, nowMs: cluster.nowMs } as ControlContext;
    checkpoints.release(context, { stack: "s", id: "u", parts }, true);
  });
  await cluster.cutPower();
  assert.match(cluster.nodes({ db: "" }), /n1, which is down/);
  const { Kind } = failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] });
  assert.equal(Kind, "refused");
});

Deno.test("a standby is not ready while a program on its node has the app's port", async () => {
  const web = "ports: [{target: 80, published: 80, mode: host}]";
  const cluster = await new Cluster().up({ ...SHOP, web });
  cluster.portUsers = { "tcp/80": "nginx (pid 7)" };
  await cluster.withStandby();
  assert.deepEqual(cluster.state(), { State: "prevented", Reasons: ["taken-port"] });
  const [app] = statusOf(cluster.store, cluster.nowMs).Apps;
  assert.equal(app!.IfMachineDies[0]!.Kind, "stays-down");
  cluster.portUsers = {};
  await cluster.prepare();
  assert.equal(cluster.state()["State"], "ready");
});

Deno.test("apps that fail over at the same time get their copies one by one", async () => {
  const cluster = await new Cluster().up(SHOP);
  await cluster.up({ db: "volumes: [db:/d, logs:/l]" }, "x:1", "other");
  assert.deepEqual(
    splitByApp(cluster.store, "n1", ["/srv/files", "other_db", "other_logs", "s_db"]),
    [
      ["other_db", "other_logs"],
      ["/srv/files", "s_db"],
    ],
  );
});

Deno.test("under Swarm's rules, the status names each node on which an app without data may start", async () => {
  const cluster = await new Cluster().up({ web: "" });
  const { Home: _, ...stack } = cluster.store.get("stack", "s")!;
  cluster.write((tx) => tx.update("stack", { ...stack, Rules: "swarm" }));
  cluster.change(
    "s_web",
    (spec) => ({ ...spec, Labels: { ...spec.Labels, [RULES_LABEL]: "swarm" } }),
  );
  await cluster.run();
  await cluster.withStandby();
  const [app] = statusOf(cluster.store, cluster.nowMs).Apps;
  const [outlook] = app!.IfMachineDies;
  assert.deepEqual(outlook?.Kind === "moves" && outlook.To, ["n2", "n3"]);
  const state = standbyState(cluster.store, "s", cluster.nowMs);
  assert(state.State === "ready");
  assert.equal(
    failoverText("s", state),
    "If its machine dies, it starts on n2 or another machine by itself after 30 s",
  );
});

Deno.test("under Swarm's rules, only the services with data are promised the standby's node", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const text = (): string => {
    const state = standbyState(cluster.store, "s", cluster.nowMs);
    return state.State === "ready" ? failoverText("s", state) : state.State;
  };
  const followSwarm = (name: string) =>
    cluster.change(
      name,
      (spec) => ({ ...spec, Labels: { ...spec.Labels, [RULES_LABEL]: "swarm" } }),
    );
  followSwarm("s_db");
  assert.equal(text(), "If its machine dies, it starts on n2 by itself after 48 s");
  followSwarm("s_web");
  assert.equal(
    text(),
    "If its machine dies, it starts on n2 by itself after 48 s; " +
      "services without data may start on another machine",
  );
});

Deno.test("an app moves home before that node has reported the end of its old tasks", async () => {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  await cluster.cutPower();
  cluster.set("n1", { Status: { State: "ready" } });
  const { Moves } = cluster.perform("stack.move", { name: "s", to: "n1" });
  assert.deepEqual(Moves.flatMap(({ Names }) => Names), ["/srv/files", "s_db"]);
});

Deno.test("an unfinished failover goes on when its machine has joined again", async () => {
  const cluster = await (await new Cluster().up({ db: "volumes: [db:/d]" })).withStandby();
  cluster.put("n2", "other");
  cluster.create("neighbour", ["other"], { where: "==n2" });
  cluster.lose("n1");
  await cluster.run();
  cluster.perform("volume.take-over", { name: "s_db", nodeId: "n2" });
  cluster.lose("n2");
  cluster.set("n2", { HostnameReleased: true });
  cluster.join("new", cluster.disks.get("n2"), "n2");
  await cluster.run();
  cluster.perform("volume.taken-over", { names: [], nodeId: "n2" });
  assert.deepEqual(
    jobsOfKind(cluster.store, ["failover"]).map(({ NodeID, Names }) => [NodeID, Names]),
    [["new", ["s_db"]]],
  );
});
