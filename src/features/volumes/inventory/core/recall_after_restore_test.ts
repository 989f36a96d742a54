import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { doubtNodes, recallData } from "./recall_after_restore.ts";

Deno.test("a node's records count once after a restore, and only if they are newer", async () => {
  const cluster = new DataCluster(["a", "b"], "stay");
  cluster.put("a", "rows");
  cluster.create("db", ["rows"]);
  await cluster.run();
  const nodeAfterClaim = (At: string) => {
    const Own = { NodeID: "b", NodeName: "b", Users: [{ Slot: "db.1", At }] };
    const records = [{ Name: "rows", Own, Others: [] }];
    cluster.write((tx) => recallData({ tx } as ControlContext, { nodeId: "b", records }));
    return placeOfSlot(cluster.store.get("volume", "rows"), "db.1")?.NodeID;
  };
  assert.equal(nodeAfterClaim("2099-01-01T00:00:00Z"), "a");
  cluster.write(doubtNodes);
  assert.equal(nodeAfterClaim("2000-01-01T00:00:00Z"), "a");
  assert.equal(nodeAfterClaim("2099-01-01T00:00:00Z"), "a");
  cluster.write(doubtNodes);
  assert.equal(nodeAfterClaim("2099-01-01T00:00:00Z"), "b");
});

Deno.test("a replica that has taken the empty place of another does not share it after a restore", () => {
  const cluster = new DataCluster(["a"], "stay");
  const user = (Slot: string, year: number) => ({ Slot, At: `${year}-01-01T00:00:00Z` });
  const Places = [{ NodeID: "a", Users: [user("db.1", 2000)] }];
  cluster.write((tx) => tx.create("volume", { ID: "rows", Places }));
  cluster.write(doubtNodes);
  const Own = { NodeID: "a", NodeName: "a", Users: [user("db.2", 2001)] };
  const records = [{ Name: "rows", Own, Others: [] }];
  cluster.write((tx) => recallData({ tx } as ControlContext, { nodeId: "a", records }));
  assert.deepEqual(cluster.store.get("volume", "rows")!.Places[0]!.Users, Own.Users);
});
