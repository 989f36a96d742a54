/** The store in a sample's `raft.db`, and its migration. */
import assert from "node:assert/strict";
import { dataKeys, stateFiles } from "@/src/adapters/host/data_directory.ts";
import { RaftLogStore } from "@/src/adapters/sqlite/raft_log_store.ts";
import { decodeChanges, decodeSnapshot, encodeChanges } from "@/src/core/store/codec.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { FORMAT, storedFormat } from "@/src/model/upgrade/format.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { migrate } from "../../support/migration.ts";

export function storeIn(dataDir: string): MemoryStore {
  const keys = dataKeys(stateFiles(dataDir, {}), { mayCreate: false });
  const log = RaftLogStore.open(`${dataDir}/raft.db`, keys);
  const store = new MemoryStore(FEATURES);
  const snapshot = decodeSnapshot(log.snapshot()!.data, FEATURES);
  const entries = log.entries(log.firstIndex(), log.lastIndex() + 1, Infinity);
  log.close();
  store.restore(snapshot.index, snapshot.tables);
  for (const { index, type, data } of entries) {
    if (type === "normal" && data.length > 0) store.apply(index, decodeChanges(data, FEATURES));
  }
  return store;
}

/** Migrates the store through entries of the log, and checks that no task must restart for that. */
export function migrateInPlace(store: MemoryStore): void {
  const specs = () => [
    [...store.all("service")].map(({ Spec }) => Spec.TaskTemplate),
    [...store.all("task")].map(({ Spec }) => Spec),
  ];
  const before = specs();
  migrate({
    store,
    write(run) {
      const tx = new Transaction(store, Date.now());
      run(tx);
      const entry = encodeChanges(tx.changes(), FEATURES);
      store.apply(store.index + 1, decodeChanges(entry, FEATURES));
    },
  });
  assert.equal(storedFormat(store), FORMAT);
  assert.deepEqual(specs(), before);
}
