import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { updatePolicy } from "@/src/core/control/policy.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Deployment, Version } from "@/src/features/stacks/records/model/stack.ts";
import { neededImages } from "./needed_images.ts";

Deno.test("a new cluster cleans up, and keeps what up and a rollback need", () => {
  const context = controlContext();
  const { tx } = context;
  tx.create("cluster", { ID: "c", DefaultImageCleanup: 80 } as Cluster);
  for (const [ID, kernel] of [["new", 5], ["old", 2]] as const) {
    const node = { ID, Spec: {}, Role: "worker", Status: { State: "ready" } };
    tx.create("node", { ...node, Description: { Levels: { kernel } } } as unknown as Node);
  }
  const results = ["converged", "converged", "converged", "failed", "failed", "failed"];
  for (const [Number, Result] of results.entries()) {
    const Parts = { Services: [{ Name: "db", Image: `db:${Number}`, Platforms: [] }], Files: [] };
    const ID = `v${Number}`;
    tx.create("version", { ID, Stack: "down", Number, Parts } as unknown as Version);
    tx.create("deployment", { ID, Result } as unknown as Deployment);
  }
  assert.deepEqual(neededImages(tx, "new"), {
    percent: 80,
    images: ["db:5", "db:4", "db:2", "db:1"],
  });
  assert.equal(neededImages(tx, "old").percent, 0);
  updatePolicy(context, { policy: { ImageCleanup: 0 } });
  assert.equal(neededImages(tx, "new").percent, 0);
});
