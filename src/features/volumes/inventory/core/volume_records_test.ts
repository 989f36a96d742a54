import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { reportVolumes } from "./volume_reports.ts";

Deno.test("a full table of volumes takes no new name, but still records where known volumes are", () => {
  const context = controlContext();
  const { tx } = context;
  for (const ID of ["node1", "node2"]) {
    tx.create("node", { ID, Spec: {}, Status: { State: "ready" } } as Node);
  }
  for (let i = 0; i < 10_000; i++) {
    tx.create("volume", { ID: `data${i}`, Places: [{ NodeID: "node1" }] });
  }
  reportVolumes(context, { nodeId: "node2", volumes: ["another", "data7"] });
  assert.equal(tx.get("volume", "another"), undefined);
  assert.deepEqual(tx.get("volume", "data7")?.Places, [{ NodeID: "node1" }, { NodeID: "node2" }]);
});

Deno.test("a thousand old volumes on a node do not hide the data of a new task", () => {
  const context = controlContext();
  const { tx } = context;
  tx.create("node", { ID: "node1", Spec: {}, Status: { State: "ready" } } as Node);
  const old = Array.from({ length: 1_200 }, (_, i) => `old${i}`);
  reportVolumes(context, { nodeId: "node1", volumes: old });
  const container = { Mounts: [{ Type: "volume" as const, Source: "db" }] };
  tx.create("task", makeTask("t", { Status: { State: "running" }, container }));
  reportVolumes(context, { nodeId: "node1", volumes: [...old, "db"] });
  assert.equal(tx.get("volume", "db")?.Places[0]?.NodeID, "node1");
  assert.equal(tx.count("volume"), 1_001);
});

Deno.test("the source of a move has no data once that is set aside, though it was seen before", () => {
  const context = controlContext();
  const { tx } = context;
  for (const ID of ["source", "target"]) {
    tx.create("node", { ID, Spec: {}, Status: { State: "ready" } } as Node);
  }
  const LastMove = { ID: "m", From: "source", To: "target", At: "2026-01-01T00:00:00.000Z" };
  tx.create("volume", { ID: "db", LastMove, Places: [{ NodeID: "target", Filled: true }] });
  const nodesAfterReport = (isEmpty: boolean) => {
    const exact = { data: [{ name: "db", isShared: false, isEmpty }], folders: [] };
    reportVolumes(context, { nodeId: "source", volumes: [], exact });
    return tx.get("volume", "db")!.Places.map(({ NodeID }) => NodeID).sort();
  };
  assert.deepEqual(nodesAfterReport(false), ["source", "target"]);
  // A stopped container keeps the emptied volume in the engine.
  assert.deepEqual(nodesAfterReport(true), ["target"]);
});
