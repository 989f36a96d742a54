import type { RestoreRequest } from "../../api/backend.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import type { BackupFacts } from "../../model/cluster/backup.ts";
import { FleetError } from "../../base/errors.ts";
import { certificateFields, type IssuedCertificate } from "../../core/control/admission.ts";
import { trustBundle } from "../../core/pki/roots.ts";
import { decodeSnapshot, encodeSnapshot } from "../../core/store/codec.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import type { Transaction } from "../../core/store/transaction.ts";
import type { TlsCredentials } from "../../model/calls/rpc.ts";
import { signLocally } from "../manager/certificate_authority.ts";
import { dropOtherManagers } from "../manager/force_new_cluster.ts";
import type { Manager } from "../manager/manager.ts";
import type { RaftLog } from "../manager/raft_ports.ts";
import { restoredAddresses } from "./addresses.ts";
import type { Identity } from "./identity.ts";
import type { Interfaces, Trust } from "./ports.ts";
import { controlFeatures } from "../../core/control/feature.ts";
import { heirOf } from "../../model/cluster/descent.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { MemoryStore } from "../../core/store/memory_store.ts";

/** Format version of a backup's content. */
const FORMAT = 1;

/** The first line of a backup's content. The rest is the snapshot of the store. */
export interface BackupHead {
  readonly format: number;
  readonly createdAt: string;
  readonly version: string;
  readonly identity: Identity;
  readonly term: number;
}

export interface Backup {
  readonly head: BackupHead;
  /** The snapshot of the store, still encoded. */
  readonly snapshot: Uint8Array;
  readonly index: number;
  readonly tables: { readonly [T in TableName]: readonly Objects[T][] };
}

/**
 * Builds the content of a backup file, which has everything needed to restore a cluster: a snapshot
 * of the store (including the root CA and the join tokens) and this manager's identity. The
 * manager's private key is not included; a restored manager gets a new certificate from the root
 * CA.
 */
export async function backupContent(
  manager: Manager,
  identity: Identity,
  facts: { readonly version: string; readonly nowMs: number },
): Promise<Uint8Array> {
  // This empty `read` waits until the store has every write that the cluster has acknowledged. If
  // no majority of the managers answers, the backup is made anyway, and may be outdated.
  await manager.read(() => undefined);
  const snapshot = await encodeSnapshot(manager.store.capture(), manager.store.features);
  const head: BackupHead = {
    format: FORMAT,
    createdAt: new Date(facts.nowMs).toISOString(),
    version: facts.version,
    identity,
    term: manager.runner.node.status().term,
  };
  const line = new TextEncoder().encode(`${JSON.stringify(head)}\n`);
  return concatBytes([line, snapshot]);
}

/** @throws FleetError invalid for an unsupported format, corrupt for damaged content */
export function readBackup(content: Uint8Array, features: Transaction["features"]): Backup {
  const end = content.indexOf(10);
  let head: BackupHead;
  try {
    head = JSON.parse(new TextDecoder().decode(content.subarray(0, end))) as BackupHead;
  } catch (cause) {
    throw new FleetError("corrupt", "the backup has no readable head", { cause });
  }
  if (head.format !== FORMAT) {
    throw new FleetError(
      "invalid",
      `the backup has format ${head.format}, made by fleet ${head.version}; this fleet reads format ${FORMAT}: restore it with that version`,
    );
  }
  const snapshot = content.subarray(end + 1);
  const { index, tables } = decodeSnapshot(snapshot, features);
  if (tables.cluster.length !== 1) {
    throw new FleetError("corrupt", "the backup holds no cluster");
  }
  return { head, snapshot, index, tables };
}

/** Summarises a backup, so that a user can check it before restoring it. */
export function backupFacts({ head, index, tables }: Backup): BackupFacts {
  const names = (table: "service" | "secret" | "config" | "network") => tables[table].length;
  return {
    CreatedAt: head.createdAt,
    Version: head.version,
    ClusterID: head.identity.clusterId,
    NodeID: head.identity.nodeId,
    AdvertiseAddr: head.identity.advertiseAddr,
    Index: index,
    Nodes: tables.node.length,
    Managers: tables.node.filter((node) => node.Role === "manager").length,
    Services: names("service"),
    Tasks: tables.task.length,
    Secrets: names("secret"),
    Configs: names("config"),
    Networks: names("network"),
    Autolock: tables.cluster[0]?.UnlockKey !== undefined,
  };
}

/**
 * Issues a new certificate for the manager that made the backup, signed by the root CA in the
 * backup. Also returns the certificate's metadata for the cluster to record.
 * @throws FleetError unavailable when only an external CA has the root's key
 */
export function restoredCredentials(
  { head, tables }: Backup,
  trust: Trust,
  nowMs: number,
): { credentials: TlsCredentials; certificate: IssuedCertificate } {
  const cluster = tables.cluster[0]!;
  const { nodeId } = head.identity;
  const { keyPem, csrPem } = trust.createKeyAndCsr();
  const signed = signLocally(cluster, trust, { nodeId, role: "manager", csrPem, nowMs });
  const caPem = trustBundle(cluster.RootCA);
  return {
    credentials: { caPem, certPem: signed.certPem, keyPem },
    certificate: signed.facts,
  };
}

/**
 * Builds the node identity for restoring a backup on this machine, based on the manager that made
 * the backup. If this machine has that manager's address, the workers reconnect by themselves.
 * @throws FleetError invalid
 */
export function restoredIdentity(
  { head }: Backup,
  request: RestoreRequest,
  machine: { readonly interfaces: Interfaces; readonly listenAddr: string },
): Identity {
  const { joinedIndex: _, hasMoved: _moved, places: _places, ...before } = head.identity;
  const addresses = restoredAddresses(request, before, machine);
  return {
    ...before,
    ...addresses,
    role: "manager",
    managers: [{ nodeId: before.nodeId, addr: addresses.advertiseAddr }],
  };
}

/** Initialises a raft log with the backup's snapshot and this manager as the only member. */
export function fillRestoredLog(log: RaftLog, { head, index, snapshot }: Backup): void {
  const term = head.term + 1;
  const conf = { voters: [head.identity.nodeId], learners: [] };
  log.append({
    entries: [],
    hardState: { term, vote: "", commit: index },
    snapshot: { meta: { index, term, conf }, data: snapshot },
  });
}

/**
 * The first write to the store when a cluster continues with a single manager. Demotes all other
 * managers to workers.
 */
export function beginAgain(tx: Transaction, { nodeId, advertiseAddr }: Identity): void {
  dropOtherManagers(tx, nodeId);
  const own = tx.get("node", nodeId);
  if (own && own.ManagerAddr !== advertiseAddr) {
    tx.update("node", { ...own, ManagerAddr: advertiseAddr });
  }
}

/**
 * The first write to the store of a restored cluster. Demotes all other managers to workers, and
 * updates the records of certificates, volumes and scheduled runs that may have changed since the
 * backup. The cluster also gets an identity of its own for its backups.
 */
export function beginRestored(
  tx: Transaction,
  { head }: Backup,
  identity: Identity,
  certificate: IssuedCertificate,
): void {
  beginAgain(tx, identity);
  for (const node of [...tx.all("node")]) {
    const isOwn = node.ID === identity.nodeId;
    tx.update("node", {
      ...node,
      // Make the other nodes renew their certificates. Their current ones may have been issued
      // after the backup, in which case the restored cluster has no record of them.
      ...(isOwn ? certificateFields(certificate, node) : { RenewCertificate: true }),
    });
  }
  const cluster = clusterOf(tx)!;
  // The key is new, so its digest is a random id. A new machine's clock can be behind.
  const id = certificate.keyId.toLowerCase().slice(0, 25);
  const Until = timeText(Math.max(tx.nowMs, timeMs(head.createdAt)));
  tx.update("cluster", { ...cluster, Descent: heirOf(cluster, id, { Until, IsFromFile: true }) });
  for (const feature of controlFeatures(tx)) feature.afterRestore?.(tx);
}

/** The backup's store, for plans that change nothing. */
export function viewOfBackup({ index, tables }: Backup, features: View["features"]): View {
  const store = new MemoryStore(features);
  store.restore(index, tables);
  return store;
}
