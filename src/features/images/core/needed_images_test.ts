import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { updatePolicy } from "@/src/core/control/policy.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { Deployment, Version } from "@/src/features/stacks/records/model/stack.ts";
import { neededImages } from "./needed_images.ts";

Deno.test("a new cluster cleans up, and keeps what up and a rollback need", () => {
  const context = controlContext();
  const { tx } = context;
  tx.create("cluster", { ID: "c", DefaultImageCleanup: 80 } as Cluster);
  const results = ["converged", "converged", "converged", "failed", "failed", "failed"];
  for (const [Number, Result] of results.entries()) {
    const Parts = { Services: [{ Name: "db", Image: `db:${Number}`, Platforms: [] }], Files: [] };
    const ID = `v${Number}`;
    tx.create("version", { ID, Stack: "down", Number, Parts } as unknown as Version);
    tx.create("deployment", { ID, Result } as unknown as Deployment);
  }
  assert.deepEqual(neededImages(tx), {
    percent: 80,
    images: ["db:5", "db:4", "db:2", "db:1"],
  });
  updatePolicy(context, { policy: { ImageCleanup: 0 } });
  assert.equal(neededImages(tx).percent, 0);
});
