import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { backupTrouble } from "@/src/core/data/jobs/backup_state.ts";
import { dueBackups } from "./due_backups.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { setRepository } from "../../repository/core/repositories.ts";
import { planBackups } from "./backup_plans.ts";
import { doubtVolumes } from "../../recovery/core/doubt_volumes.ts";
import { endJob } from "../../jobs/core/job_ends.ts";
import { perform } from "@/src/core/control/perform.ts";
import { startJob } from "../../core/volume_jobs.ts";
import { endMove, storeMove } from "@/src/features/volumes/moves/core/move_ends.ts";
import { reportVolumes } from "@/src/features/volumes/inventory/core/volume_reports.ts";
import { dropJobs } from "@/src/features/volumes/jobs/core/drop_jobs.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { methods } from "../../core/methods.ts";

const REPOSITORY = { url: "/backup", password: "a long password", env: {} };
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

function restoreOf(name: string, Snapshot = "12345678") {
  const parts = [{ Name: name, Snapshot, Time: "", Slots: ["db.1"] }];
  return { name, kind: "restore", nodeId: "node2", parts } as const;
}

/** Two nodes; a task of the service `db` uses the volume `db_data` on node1. */
function world() {
  const context = controlContext();
  const { tx } = context;
  tx.create("cluster", { ID: "c", Spec: { Name: "default" } } as Cluster);
  for (const ID of ["node1", "node2"]) {
    const Description = { Hostname: ID, Levels: OWN_LEVELS, Volumes: {} };
    tx.create("node", { ID, Spec: {}, Status: { State: "ready" }, Description } as Node);
  }
  const Mounts = [{ Type: "volume" as const, Source: "db_data", Target: "/data" }];
  const Status = { State: "running" } as const;
  const ServiceAnnotations = { Name: "db" };
  tx.create("task", makeTask("t1", { Status, ServiceAnnotations, container: { Mounts } }));
  const place = {
    NodeID: "node1",
    UsedAt: "2026-01-01T00:00:00Z",
    Users: [{ Slot: "db.1", At: "2026-01-01T00:00:00Z" }],
  };
  tx.create("volume", { ID: "db_data", Places: [place] });
  setRepository(context, REPOSITORY);
  const volume = () => tx.get("volume", "db_data")!;
  const later = (ms: number): ControlContext => ({ ...context, nowMs: context.nowMs + ms });
  const backUp = (at: ControlContext, Problem?: string) => {
    const { id } = startJob(at, { name: "db_data", kind: "backup", scheduled: true });
    const result = Problem === undefined ? { Backup: "12345678" } : { Problem };
    endJob(at, { id, result });
  };
  return { context, tx, volume, later, backUp };
}

Deno.test("a scheduled backup happens once, also when the leader changes", () => {
  const { context, tx, later, backUp } = world();
  planBackups(context, { name: "db_data", plan: { Schedule: "0 3 * * *" } });
  const due = (ms: number) => dueBackups(tx, context.nowMs + ms);
  assert.deepEqual(due(2 * HOUR_MS), []);
  assert.deepEqual(due(3 * HOUR_MS), ["db_data"]);
  const at = later(3 * HOUR_MS);
  const { id } = startJob(at, { name: "db_data", kind: "backup", scheduled: true });
  // The running backup is recorded, so a new leader does not start it again.
  assert.deepEqual(due(3 * HOUR_MS + 1), []);
  endJob(at, { id, result: { Backup: "12345678" } });
  assert.deepEqual(due(DAY_MS + 2 * HOUR_MS), []);
  // Several missed backups cause a single run.
  backUp(later(5 * DAY_MS));
  assert.deepEqual(due(5 * DAY_MS + HOUR_MS), []);
});

Deno.test("a failed or missed backup is reported, and tried again", () => {
  const { context, tx, volume, later, backUp } = world();
  planBackups(context, { name: "db_data", plan: { Schedule: "0 3 * * *" } });
  const trouble = (ms: number) => backupTrouble(context.tx, volume(), context.nowMs + ms);
  assert.equal(trouble(3 * HOUR_MS), undefined);
  assert.match(trouble(5 * HOUR_MS)!, /overdue since 2026-01-01 03:00 UTC/);
  backUp(later(5 * HOUR_MS));
  assert.equal(trouble(5 * HOUR_MS), undefined);
  backUp(later(DAY_MS + 3 * HOUR_MS), "the disk is full");
  assert.match(trouble(DAY_MS + 3 * HOUR_MS)!, /failed: the disk is full/);
  assert.equal(volume().GoodBackup?.Snapshot, "12345678");
  assert.deepEqual(dueBackups(tx, context.nowMs + DAY_MS + 3.5 * HOUR_MS), []);
  assert.deepEqual(dueBackups(tx, context.nowMs + DAY_MS + 4 * HOUR_MS), ["db_data"]);
});

Deno.test("scheduled backups never save an empty volume in place of lost data", () => {
  const { context, tx, volume, backUp } = world();
  planBackups(context, { name: "db_data", plan: { Schedule: "@daily" } });
  backUp(context);
  const lost = volume();
  // The task now runs on the other node, with a newly created volume.
  tx.update("task", { ...tx.get("task", "t1")!, NodeID: "node2" });
  tx.update("volume", { ...lost, Places: [...lost.Places, { NodeID: "node2" }] });
  backUp(context);
  assert.match(volume().LastBackup!.Problem!, /node2 may not be what was backed up/);
  assert.equal(volume().LastBackup!.Reason, "other-data");
  // After one manual backup of the new volume, scheduled backups work again.
  const { id } = startJob(context, { name: "db_data", kind: "backup" });
  endJob(context, { id, result: { Backup: "87654321" } });
  backUp(context);
  assert.equal(volume().LastBackup!.Problem, undefined);
  // After the cluster is restored from a backup, the machines may be new ones. Scheduled backups
  // therefore fail until a user accepts the data again.
  dropJobs(tx);
  doubtVolumes(tx);
  backUp(context);
  assert.match(volume().LastBackup!.Problem!, /fleet volume restore db_data/);
});

Deno.test("a restore sets aside the copy on its node, and keeps other copies apart from the new data", () => {
  const { context, tx, volume } = world();
  const copy = (NodeID: string) => ({
    NodeID,
    From: "node1",
    At: "2026-01-01T00:00:00Z",
    Bytes: 1,
  });
  tx.create("node", { ...tx.get("node", "node2")!, ID: "node3", Description: {} });
  tx.update("volume", { ...volume(), Copies: [copy("node2"), copy("node3")] });
  const { id } = startJob(context, restoreOf("db_data"));
  endJob(context, { id, result: {} });
  assert.deepEqual(volume().Copies, [{ ...copy("node3"), From: "node3" }]);
});

Deno.test("the node that made the last backup checks it, because others may not have the folder", () => {
  const { context, tx, volume } = world();
  const wish = { name: "db_data", kind: "check", snapshot: "12345678" } as const;
  const checkedOn = () => {
    const { id } = startJob(context, wish);
    const { NodeID } = volume().Reserved!;
    endJob(context, { id, result: {} });
    return NodeID;
  };
  assert.equal(checkedOn(), "node1");
  const LastBackup = { ID: "b", NodeID: "node2", At: "2026-01-01T00:00:00Z" };
  tx.update("volume", { ...volume(), LastBackup });
  assert.equal(checkedOn(), "node2");
  tx.update("node", { ...tx.get("node", "node2")!, Status: { State: "down" } });
  assert.equal(checkedOn(), "node1");
});

Deno.test("scheduled backups go on while another node with data of its own is away", () => {
  const { context, tx, volume, later, backUp } = world();
  const container = { Mounts: [{ Type: "volume" as const, Source: "db_data", Target: "/data" }] };
  tx.create("task", makeTask("t2", { Status: { State: "running" }, NodeID: "node2", container }));
  tx.update("volume", { ...volume(), Places: [...volume().Places, { NodeID: "node2" }] });
  planBackups(context, { name: "db_data", plan: { Schedule: "0 3 * * *" } });
  backUp(later(3 * HOUR_MS));
  backUp(later(3 * HOUR_MS + 1));
  assert.equal(volume().BackupOf, "node2");
  tx.update("task", { ...tx.get("task", "t2")!, DesiredState: "shutdown" });
  backUp(later(DAY_MS + 3 * HOUR_MS), "the storage is away");
  assert.equal(volume().LastBackup?.Problem, "the storage is away");
  backUp(later(DAY_MS + 4 * HOUR_MS));
  const { Problem, NodeID } = volume().LastBackup!;
  assert.deepEqual([NodeID, Problem], ["node1", undefined]);
});

Deno.test("a restored cluster does not repeat a move that has ended since its backup", () => {
  const { tx, volume } = world();
  const Move = { ID: "m", From: "node1", To: "node2", Phase: "switch", StartedAt: "" } as const;
  tx.update("volume", { ...volume(), Move });
  dropJobs(tx);
  doubtVolumes(tx);
  assert.equal(volume().Move, undefined);
});

Deno.test("scheduled backups take the data of each node in turn, if nodes have different data", () => {
  const { context, tx, volume, later } = world();
  const container = { Mounts: [{ Type: "volume" as const, Source: "db_data", Target: "/data" }] };
  const Status = { State: "running" } as const;
  tx.create("task", makeTask("t2", { Status, NodeID: "node2", container }));
  tx.update("volume", { ...volume(), Places: [...volume().Places, { NodeID: "node2" }] });
  planBackups(context, { name: "db_data", plan: { Schedule: "0 3 * * *" } });
  const due = (at: ControlContext) => dueBackups(tx, at.nowMs);
  const backUp = (at: ControlContext, Problem?: string) => {
    const { id } = startJob(at, { name: "db_data", kind: "backup", scheduled: true });
    const node = volume().Reserved?.NodeID;
    const result = Problem === undefined ? { Backup: "12345678" } : { Problem };
    endJob(at, { id, result });
    return node;
  };
  assert.deepEqual(due(context), []);
  const night = later(3 * HOUR_MS);
  assert.deepEqual(due(night), ["db_data"]);
  assert.equal(backUp(night, "disk full"), "node1");
  const next = later(3 * HOUR_MS + 60_000);
  assert.deepEqual(due(next), ["db_data"]);
  assert.equal(backUp(next), "node2");
  // A successful backup on one node does not hide the failed backup on the other node, which is
  // retried.
  assert.match(
    backupTrouble(context.tx, volume(), next.nowMs)!,
    /one node's data failed: disk full/,
  );
  assert.deepEqual(due(next), []);
  const retry = later(4 * HOUR_MS);
  assert.deepEqual(due(retry), ["db_data"]);
  assert.equal(backUp(retry), "node1");
  assert.equal(backupTrouble(context.tx, volume(), retry.nowMs), undefined);
  assert.deepEqual(due(later(26 * HOUR_MS)), []);
  assert.deepEqual(due(later(27 * HOUR_MS)), ["db_data"]);
});

Deno.test("a volume that was removed and created again does not count as the volume of its backups", () => {
  const { context, tx, volume, backUp } = world();
  planBackups(context, { name: "db_data", plan: { Schedule: "@daily" } });
  backUp(context);
  reportVolumes(context, { nodeId: "node1", volumes: ["db_data"] });
  backUp(context);
  assert.equal(volume().LastBackup!.Problem, undefined);
  tx.update("task", { ...tx.get("task", "t1")!, Status: { State: "shutdown" } });
  reportVolumes(context, { nodeId: "node1", volumes: [] });
  reportVolumes(context, { nodeId: "node1", volumes: ["db_data"] });
  backUp(context);
  assert.match(volume().LastBackup!.Problem!, /may not be what was backed up/);
});

Deno.test("scheduled backups follow data that was moved", () => {
  const { context, tx, volume, backUp } = world();
  backUp(context);
  const Sources = [{ ID: "m", From: "node1", Names: [volume().ID] }];
  storeMove(tx, { ID: "m", Kind: "move", Sources, To: "node2", Step: "switch", StartedAt: "" });
  endMove(context, { id: "m", result: {} });
  tx.update("task", { ...tx.get("task", "t1")!, NodeID: "node2" });
  backUp(context);
  assert.equal(volume().LastBackup!.Problem, undefined);
});

Deno.test("after a restore, the service's tasks use the restored data", () => {
  const { context, volume } = world();
  const begin = (name: string) => startJob(context, restoreOf(name));
  const { id } = begin("db_data");
  assert.throws(() => begin("db_data"), /a restore of db_data runs already/);
  methods["job.progress"](context, { id, change: { Phase: "stop" } });
  assert.deepEqual(volume().Reserved?.Stops, ["node2"]);
  endJob(context, { id, result: {} });
  const [old, restored] = volume().Places;
  assert.deepEqual([old!.NodeID, restored!.NodeID], ["node1", "node2"]);
  assert.deepEqual(restored!.Users?.map(({ Slot }) => Slot), ["db.1"]);
  // The restore makes the record of a volume that no node is known to hold.
  begin("new_data");
});

Deno.test("invalid input is refused with the fix", () => {
  const { context } = world();
  const name = "db_data";
  const plan = (given: object) => () => planBackups(context, { name, plan: given });
  assert.throws(plan({ Schedule: "at night" }), /write five fields/);
  assert.throws(plan({ Schedule: "0 3 * * *", Zone: "Berlin" }), /time zone "Berlin" is unknown/);
  assert.throws(plan({ Keep: { Daily: 1_000_000 } }), /at most/);
  assert.throws(
    () => startJob(context, restoreOf(name, "latest")),
    /not a snapshot/,
  );
  assert.throws(
    () =>
      perform(context, "job.cancel", { name, of: "volume", kinds: ["backup", "restore", "check"] }),
    /no backup, restore or check/,
  );
  const set = (url: string, env = {}) => () => setRepository(context, { ...REPOSITORY, url, env });
  for (const url of ["backup", "sftp:-oProxyCommand=x:/a", "rclone::sftp,ssh=x:/", "s3:", "/a b"]) {
    assert.throws(set(url), /is not a backup repository/, url);
  }
  assert.throws(set("/backup", { LD_PRELOAD: "/x" }), /variable LD_PRELOAD is not accepted/);
  for (
    const url of [
      "/mnt/nas",
      "sftp:backup@nas:/srv",
      "sftp://nas:22//srv",
      "s3:https://host/bucket",
      "rclone:drive:backup",
    ]
  ) set(url)();
});
