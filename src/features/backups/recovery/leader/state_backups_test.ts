import assert from "node:assert/strict";
import { DataCluster } from "@/tests/support/data_cluster.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { Faults } from "@/src/base/faults.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { Infer } from "@/src/model/json.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { STATE_CALLS } from "../../repository/model/backup_calls.ts";
import { StateBackups } from "./state_backups.ts";
import {
  type LeaderVolumesOptions,
  VolumeWork,
} from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { storeJob } from "../../jobs/core/job_records.ts";
import type { DataJob } from "../../records/model/data_job.ts";

const PASSWORD = "the person's password";
const MINUTE_MS = 60_000;

/** The manager `n1` and the worker `n2`, with a repository that has no key for nodes yet. */
function world() {
  const [cluster, clock] = [new DataCluster(["n1", "n2"]), new ManualClock()];
  const describe = (id: string, Levels: Record<string, number>) =>
    cluster.updateNode(id, (node) => ({
      ...node,
      Role: id === "n1" ? "manager" : "worker",
      Description: { ...node.Description, Levels },
    }));
  for (const id of ["n1", "n2"]) describe(id, OWN_LEVELS);
  cluster.perform("repository.set", { url: "/nas", password: PASSWORD, env: {} });
  /** Each state in the repository, as `NODE, its password, the password of the seal`. */
  const saved: string[] = [];
  const cutOff = new Set<string>();
  const ask: LeaderVolumesOptions["ask"] = (nodeId, path) => {
    const [what, query] = path.split("?");
    const request = JSON.parse(new URLSearchParams(query).get("request")!) as Infer<
      typeof STATE_CALLS["backup-state"]["args"]
    >;
    return Promise.resolve(resultLines(async () => {
      await Promise.resolve();
      if (cutOff.has(nodeId)) throw new FleetError("not-found", "no repository on this node");
      if (what === "backup-key") return { id: "k1", password: "for nodes" };
      if (what === "backup-keys-remove") saved.push("old keys removed");
      if (what === "backup-state") {
        saved.push(`${nodeId}, ${request.access.password}, ${request.ticket}`);
      }
      return [];
    }));
  };
  const perform =
    ((method, args) => Promise.resolve(cluster.perform(method, args))) as LeaderVolumesOptions[
      "perform"
    ];
  const logger = { ...silentLogger, faults: new Faults(clock) };
  const work = new VolumeWork({ store: cluster.store, clock, logger, ask, perform });
  const backups = new StateBackups(work, "n1", { offer: (password, use) => use(password, 1) });
  backups.start(new AbortController().signal);
  const pass = async (minutes: number) => {
    for (let step = 0; step < minutes * 4; step++) await clock.advance(MINUTE_MS / 4);
  };
  return { cluster, saved, cutOff, faults: logger.faults, backups, describe, pass };
}

Deno.test("the state is sealed with the person's password, and nodes get another one", async () => {
  const { saved, pass } = world();
  await pass(180);
  assert.deepEqual(saved, [`n1, for nodes, ${PASSWORD}`]);
});

Deno.test("changes are saved at most every five minutes, and at once for a volume's backup", async () => {
  const { cluster, saved, backups, pass } = world();
  await pass(1);
  for (let minute = 0; minute < 10; minute++) {
    cluster.create(`web${minute}`, []);
    await pass(1);
  }
  assert.equal(saved.length, 3);
  cluster.create("db", ["data"]);
  await backups.saveChanges();
  await backups.saveChanges();
  await pass(30);
  assert.equal(saved.length, 4);
  cluster.updateNode("n2", (node) => ({ ...node, Status: { State: "down" } }));
  await pass(59);
  assert.equal(saved.length, 4);
  await pass(2);
  assert.equal(saved.length, 5);
});

Deno.test("the state is not saved while a restore has removed services, unless that is stuck", async () => {
  const { cluster, saved, pass } = world();
  const job: DataJob = {
    ID: "job",
    Kind: "restore",
    Stack: "shop",
    StartedAt: "",
    Author: "",
    Phase: "stop",
    Parts: [],
    Replacing: true,
  };
  cluster.write((tx) => storeJob(tx, job));
  await pass(10);
  assert.equal(saved.length, 0);
  cluster.write((tx) => storeJob(tx, { ...job, Problem: "no room" }));
  await pass(1);
  assert.equal(saved.length, 1);
  cluster.write((tx) => tx.remove("job", job.ID));
  await pass(1);
  assert.equal(saved.length, 2);
});

Deno.test("another node stores the state if the leader cannot, and else the leader has a fault", async () => {
  const { saved, cutOff, faults, pass } = world();
  cutOff.add("n1").add("n2");
  await pass(3);
  assert.match(faults.listed()["state-unsaved"]!, /^n1: no repository on this node; n2: /);
  cutOff.delete("n2");
  await pass(1);
  assert.deepEqual([saved, faults.listed()], [[`n2, for nodes, ${PASSWORD}`], {}]);
});

Deno.test("the old password's keys go only after a state with the new password", async () => {
  const { cluster, saved, cutOff, pass } = world();
  const repository = () => clusterOf(cluster.store)!.BackupRepository!;
  await pass(1);
  cutOff.add("n1").add("n2");
  cluster.perform("repository.password", {
    ...{ createdAt: repository().CreatedAt, password: "new", ownKey: "p2", oldKeys: ["p1"] },
    key: { id: "k2", password: "new for nodes" },
  });
  await pass(1);
  assert.deepEqual(repository().OldKeys, ["p1", "k1"]);
  cutOff.clear();
  await pass(2);
  assert.deepEqual(saved.slice(1), ["n1, new for nodes, new", "old keys removed"]);
  assert.deepEqual(repository().OldKeys, []);
});

Deno.test("old keys that a running job has kept go when the job ends", async () => {
  const { cluster, saved, pass } = world();
  await pass(1);
  const job = { ID: "job", Kind: "backup", Phase: "run", StartedAt: "", Author: "" } as const;
  cluster.write((tx) => storeJob(tx, { ...job, Parts: [] }));
  const createdAt = clusterOf(cluster.store)!.BackupRepository!.CreatedAt;
  cluster.perform("repository.password", {
    ...{ createdAt, password: "new", ownKey: "p2", oldKeys: ["p1"] },
    key: { id: "k2", password: "new for nodes" },
  });
  await pass(2);
  assert.deepEqual(saved.slice(1), ["n1, new for nodes, new"]);
  cluster.write((tx) => tx.remove("job", job.ID));
  await pass(1);
  assert.equal(saved.at(-1), "old keys removed");
});
