import { decodeChanges, decodeSnapshot, encodeSnapshot } from "../../core/store/codec.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";
import { Transaction } from "../../core/store/transaction.ts";
import type { RaftLog } from "./raft_ports.ts";

const ALL = Number.MAX_SAFE_INTEGER;

/**
 * Turns the log of a manager that lost its quorum into the log of a new cluster: a snapshot of
 * everything in the log, with this node as the only member. Entries that may be uncommitted are
 * kept, too: the old leader may have acknowledged them, and an extra change does less harm than a
 * lost one.
 *
 * `begin` makes the new cluster's first change. That change goes into the snapshot, so the stored
 * state is complete even if this manager fails to start right away.
 */
export async function forceNewCluster(
  log: RaftLog,
  { nodeId, nowMs, begin, features }: {
    readonly features: Transaction["features"];
    readonly nodeId: string;
    readonly nowMs: number;
    readonly begin: (tx: Transaction) => void;
  },
): Promise<void> {
  const store = new MemoryStore(features);
  const snapshot = log.snapshot();
  if (snapshot) store.restore(snapshot.meta.index, decodeSnapshot(snapshot.data, features).tables);
  const from = (snapshot?.meta.index ?? 0) + 1;
  for (const entry of log.entries(from, log.lastIndex() + 1, ALL)) {
    if (entry.type === "normal" && entry.data.length > 0) {
      store.apply(entry.index, decodeChanges(entry.data, features));
    } else store.advance(entry.index);
  }
  const index = log.lastIndex() + 1;
  const term = log.initialState().hardState.term + 1;
  const tx = new Transaction(store, nowMs);
  begin(tx);
  store.apply(index, tx.changes());
  const data = await encodeSnapshot(store.capture(), features);
  log.append({
    entries: [],
    hardState: { term, vote: "", commit: index },
    snapshot: { meta: { index, term, conf: { voters: [nodeId], learners: [] } }, data },
  });
}

/**
 * Demotes all other managers to workers. One that returns learns its role in its first session, and
 * drops its log. Nodes must be told if the manager's address has changed. The host names of all other
 * nodes are released, so that each machine can take its old name again when it rejoins.
 */
export function dropOtherManagers(tx: Transaction, nodeId: string): void {
  for (const node of [...tx.all("node")]) {
    if (node.ID === nodeId) continue;
    const { ManagerAddr: _, ...rest } = node;
    const isWorker = node.Role === "worker" && node.Spec.Role !== "manager";
    tx.update("node", {
      ...(isWorker ? node : { ...rest, Role: "worker", Spec: { ...node.Spec, Role: "worker" } }),
      HostnameReleased: true,
      ...(isWorker ? { MayReturn: node.MayReturn ?? true } : { RenewCertificate: true }),
    });
  }
}
