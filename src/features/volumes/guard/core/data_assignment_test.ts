import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import type { Assignment } from "@/src/model/calls/session.ts";
import { addData } from "./data_assignment.ts";

Deno.test("a node hears of a failover's data only when it has put the copy in place", () => {
  const cluster = new DataCluster(["a"], "stay");
  const place = { NodeID: "a", Users: [{ Slot: "db.1", At: "2026-01-01T00:00:00Z" }] };
  const told = () => {
    const set = new Map<string, Assignment>();
    addData(set, cluster.store, [], "a");
    return [...set.values()].flatMap((item) => item.kind === "data" ? item.records : []).length;
  };
  cluster.write((tx) =>
    tx.create("volume", { ID: "rows", Places: [{ ...place, Adopting: true }] })
  );
  assert.equal(told(), 0);
  cluster.write((tx) => tx.update("volume", { ...tx.get("volume", "rows")!, Places: [place] }));
  assert.equal(told(), 1);
});
