/** Under Compose's rules, a project's services run on one node, and change it together. */
import assert from "node:assert/strict";
import { planRebalance } from "@/src/core/scheduler/rebalance.ts";
import { dueCopies } from "@/src/features/volumes/standby/core/due_copies.ts";
import { datasetsOf } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { restoreNodes } from "@/src/features/backups/restore/core/restore_nodes.ts";
import type { Source } from "@/src/features/backups/restore/core/restore_sources.ts";
import { FREE, on, Project, SHOP } from "./project_cluster.ts";

Deno.test("a project stays at home through additions, updates and a new leader", async () => {
  const project = await new Project().up(SHOP, "n2");
  assert.equal(await project.nodes(SHOP), "n2");
  project.setNodeState("n2", "unknown");
  const more = { ...SHOP, web: "user: new", added: "" };
  await project.up(more);
  project.setNodeState("n2", "ready");
  assert.equal(await project.nodes(more), "n2");
  assert.deepEqual(planRebalance(project.store, { nowMs: project.nowMs }), []);
});

Deno.test("its file can send services elsewhere, and the others stay", async () => {
  const [db, many] = [`volumes: [a:/d], ${on("n3")}`, "deploy: {replicas: 3}"];
  const project = await new Project().up({ ...FREE, db, many }, "n2");
  assert.equal(await project.nodes(FREE), "n2");
  assert.equal(await project.nodes({ db }), "n3");
  assert.equal(await project.nodes({ many }), "n1,n2,n3");
});

Deno.test("without a home, it starts on one node that suits all of it", async () => {
  const services = { ...FREE, db: SHOP["db"]!, zigbee: on("n3") };
  assert.equal(await (await new Project().up(services)).nodes(services), "n3");
});

for (const [title, services] of [["with", SHOP], ["without", { ...FREE, exporter: "" }]] as const) {
  Deno.test(`a project ${title} data moves as a whole, and back`, async () => {
    const project = await new Project().up({ ...services, fixed: on("n2") }, "n2");
    for (const to of ["n3", "n2"]) {
      const { Project, Lines } = project.perform("stack.move", { name: "s", to });
      assert.deepEqual(Project?.Followers, ["s_app", "s_cache", "s_exporter", "s_vpn", "s_web"]);
      assert.equal(/s_fixed: stays behind, .*hostname==n2/.test(Lines.join()), to === "n3");
      await project.finishMoves();
      assert.equal(await project.nodes(services), to);
      assert.equal(project.running().length, Object.keys(services).length + 1);
    }
  });
}

Deno.test("a service runs until the new node has its image, also if another one joins it", async () => {
  const project = await new Project().up(FREE, "n2");
  project.work = ({ NodeID }) => NodeID === "n3" ? "stays" : "runs";
  project.perform("stack.move", { name: "s", to: "n3" });
  await project.run();
  for (const name of ["s_web", "s_vpn"]) assert.deepEqual(project.places(name), ["n2", "n3"]);
});

const MOVES = [
  ["succeeds", {}, "n3"],
  ["fails", { Problem: "the disk is full" }, "n2"],
  ["meets a refusal", {}, "n3"],
] as const;

for (const [outcome, result, node] of MOVES) {
  Deno.test(`a move that ${outcome} ends apps before their database, and starts each once after it`, async () => {
    const services = {
      db: SHOP["db"]!,
      api: "volumes: [b:/d], depends_on: [db]",
      web: "depends_on: [api]",
    };
    const project = await new Project().up(
      { ...services, fixed: `depends_on: [db], ${on("n2")}` },
      "n2",
    );
    const events: string[] = [];
    project.store.onApply((changes) => {
      for (const { table, object, previous } of changes) {
        if (table !== "task" || !previous) continue;
        const [ran, runs] = [previous, object].map(({ Status }) => Status.State === "running");
        if (ran !== runs) events.push(`${runs ? "+" : "-"}${object.ServiceAnnotations!.Name}`);
      }
    });
    if (outcome === "meets a refusal") {
      project.work = (task) =>
        task.NodeID === "n3" && task.ServiceAnnotations!.Name === "s_web" ? "rejected" : "runs";
    }
    for (const { ID: id } of project.perform("stack.move", { name: "s", to: "n3" }).Moves) {
      project.perform("volume.progress", { id, move: { Phase: "switch" } });
      await project.run();
    }
    assert.deepEqual(events.splice(0), ["-s_web", "-s_api", "-s_db"]);
    await project.finishMoves(result);
    assert.equal(await project.nodes(services), node);
    if (outcome === "meets a refusal") {
      assert.deepEqual(events, ["+s_db", "+s_api"]);
      project.work = () => "runs";
      await project.advance(600_000);
      assert.equal(await project.nodes(services), node);
    }
    assert.deepEqual(events, ["+s_db", "+s_api", "+s_web"]);
  });
}

Deno.test("a move that fails takes no service along", async () => {
  const project = await new Project().up(SHOP, "n2");
  project.perform("stack.move", { name: "s", to: "n3" });
  await project.finishMoves({ Problem: "the disk is full" });
  assert.equal(await project.nodes(SHOP), "n2");
});

Deno.test("a start that its home refuses is tried there again, also after a move", async () => {
  for (const first of ["n3", "n2"]) {
    const project = new Project();
    project.work = ({ NodeID }) => NodeID === "n3" ? "rejected" : "runs";
    await project.up(FREE, first);
    if (first !== "n3") project.perform("stack.move", { name: "s", to: "n3" });
    await project.run();
    project.work = () => "runs";
    await project.advance(600_000);
    assert.equal(await project.nodes(FREE), "n3");
    assert.equal(project.running().length, Object.keys(FREE).length);
  }
});

Deno.test("after the loss of its node, a refused service takes any other", async () => {
  const project = await new Project().up({ web: "", cache: "" }, "n2");
  project.work = ({ NodeID, ServiceAnnotations }) =>
    NodeID === "n1" && ServiceAnnotations?.Name === "s_web" ? "rejected" : "runs";
  project.lose("n2");
  assert.equal(await project.nodes({ web: "" }), "n3");
});

Deno.test("a lost project does not go to a node that only looks like its last one", async () => {
  const services = { web: "", cache: "" };
  const project = await new Project().up(services, "n3");
  // The clock is set back, so the tasks that have ended on n3 are newer than those on n2.
  project.nowMs -= 3_600_000;
  project.perform("stack.move", { name: "s", to: "n2" });
  assert.equal(await project.nodes(services), "n2");
  project.lose("n2");
  assert.equal(await project.nodes(services), "n1");
});

Deno.test("single volumes go to one node, and the project follows the last", async () => {
  const project = await new Project().up(SHOP, "n2");
  const { to } = project.perform("volume.move", { name: "s_a" });
  await project.finishMoves();
  assert.equal(await project.nodes(FREE), "n2");
  project.perform("volume.move", { name: "s_b" });
  await project.finishMoves();
  assert.equal(await project.nodes(SHOP), to);
});

Deno.test("its copies, and its restored data, go to one node", async () => {
  const project = await new Project().up(SHOP, "n2");
  project.write((tx) => {
    const CopyPlan = { Count: 2, EveryMs: 60_000, TakeOverMs: 0 };
    for (const volume of [...tx.all("volume")]) tx.update("volume", { ...volume, CopyPlan });
  });
  assert.deepEqual(dueCopies(project.store, project.nowMs).map(({ to }) => to), ["n1", "n1"]);
  project.lose("n2");
  const groups = ["s_a", "s_b"].map((name) =>
    datasetsOf(project.store, name).map((dataset) => ({ dataset, snapshot: {} } as Source))
  );
  assert.deepEqual([...restoreNodes(project.store, groups).values()], ["n1", "n1"]);
});

for (const how of ["lost", "drained"]) {
  Deno.test(`services leave a ${how} node together, and return to it`, async () => {
    for (const services of [SHOP, FREE]) {
      const project = await new Project().up(services, "n2");
      if (how === "lost") project.lose("n2");
      else project.offer("n2", "drain");
      assert.equal(await project.nodes(FREE), "n1");
      project.setNodeState("n2", "ready");
      project.offer("n2", "active");
      await project.up({ added: "" });
      assert.equal(await project.nodes({ ...services, added: "" }), "n2");
    }
  });
}

Deno.test("a project that an older release has spread stays so, until a person moves it", async () => {
  const project = await new Project().up({ web: on("n1"), db: `volumes: [a:/d], ${on("n3")}` });
  const services = { web: "", db: SHOP["db"]!, exporter: "" };
  await project.up(services);
  const before = project.running();
  project.storeStack();
  await project.up(services);
  assert.deepEqual(project.running(), before);
  await project.up({ ...services, web: "user: new" });
  assert.equal(await project.nodes(services), "n1,n2,n3");
  project.perform("stack.move", { name: "s", to: "n3" });
  assert.equal(await project.nodes(services), "n3");
});
