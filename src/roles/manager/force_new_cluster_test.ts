import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { MemoryStorage } from "../../core/raft/memory_storage.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { Transaction } from "../../core/store/transaction.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { dropOtherManagers, forceNewCluster } from "./force_new_cluster.ts";
import type { RaftLog } from "./raft_ports.ts";
import { decodeSnapshot, encodeChanges, encodeSnapshot } from "@/tests/support/codec.ts";
import { FEATURES } from "../../wiring/features.ts";

const MANAGER = {
  Role: "manager",
  Spec: { Labels: {}, Role: "manager", Availability: "active" },
} as const;

Deno.test("a forced new cluster has one member and keeps every entry, committed or not", async () => {
  const cluster = new TestCluster();
  cluster.addNode("m1", { ...MANAGER, ManagerAddr: "m1:2377" });
  cluster.addNode("m2", { ...MANAGER, ManagerAddr: "m2:2377" });
  const captured = cluster.store.capture();
  const storage = new MemoryStorage();
  const conf = { voters: ["m1", "m2", "m3"], learners: [] };
  const data = await encodeSnapshot(captured);
  storage.applySnapshot({ meta: { index: captured.index, term: 3, conf }, data });
  const node = (id: string) => {
    const tx = new Transaction(cluster.store, 0);
    tx.create("node", { ...cluster.store.get("node", "m1")!, ID: id });
    return encodeChanges(tx.changes());
  };
  const entry = (i: number, data: Uint8Array) => ({
    index: captured.index + i,
    term: 3,
    type: "normal" as const,
    data,
  });
  storage.append([entry(1, node("w1")), entry(2, new Uint8Array()), entry(3, node("w2"))]);
  // Of the three entries, this manager only knows that the first is committed. However, the last
  // entry may also have been committed and acknowledged to a client.
  storage.setHardState({ term: 5, vote: "m2", commit: captured.index + 1 });
  const written: Parameters<RaftLog["append"]>[0][] = [];
  const log = Object.assign(storage, {
    append: (batch: Parameters<RaftLog["append"]>[0]) => void written.push(batch),
  }) as unknown as RaftLog;

  const begin = (tx: Transaction) => dropOtherManagers(tx, "m1");
  await forceNewCluster(log, { features: FEATURES, nodeId: "m1", nowMs: 0, begin });

  strictEqual(written.length, 1, "all at once, or a crash leaves a half");
  const { snapshot, hardState, entries } = written[0]!;
  const index = captured.index + 4;
  deepStrictEqual(entries, []);
  // The new term keeps this log distinct from anything that the other managers write in the old
  // term.
  deepStrictEqual(hardState, { term: 6, vote: "", commit: index });
  deepStrictEqual(snapshot!.meta, { index, term: 6, conf: { voters: ["m1"], learners: [] } });
  const store = new MemoryStore(FEATURES);
  store.restore(index, decodeSnapshot(snapshot!.data).tables);
  deepStrictEqual([...store.all("node")].map(({ ID }) => ID).sort(), ["m1", "m2", "w1", "w2"]);
  strictEqual(store.get("node", "m1")!.Role, "manager");
  strictEqual(store.get("node", "m2")!.Role, "worker");
  ok(!("ManagerAddr" in store.get("node", "m2")!));
});

Deno.test("a worker that has left does not count as returning to a forced new cluster", () => {
  const cluster = new TestCluster();
  cluster.addNode("left", { MayReturn: false });
  cluster.addNode("away");
  cluster.write((tx) => dropOtherManagers(tx, "m1"));
  const mayReturn = (id: string) => cluster.store.get("node", id)!.MayReturn;
  deepStrictEqual([mayReturn("left"), mayReturn("away")], [false, true]);
});
