import assert from "node:assert/strict";
import { controlContext } from "../../../../../tests/support/control_context.ts";
import type { Node } from "../../../../model/node.ts";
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
