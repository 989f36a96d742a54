import assert from "node:assert/strict";
import type { BackupRequest } from "@/tests/support/backup_request.ts";
import { controlContext } from "@/tests/support/control_context.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { HttpAnswer } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { perform } from "@/src/core/control/perform.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import { VolumeBackups } from "./run_jobs.ts";
import {
  type LeaderVolumesOptions,
  VolumeWork,
} from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { decodeChanges, encodeChanges } from "@/tests/support/codec.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { Faults } from "@/src/base/faults.ts";
import { sleep } from "@/src/base/clock.ts";
import { gapProblems } from "../save/core/gap_problems.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { findDataJob } from "../records/model/data_job.ts";

const SAVED = { snapshot: "1234567890", bytes: 100, added: 10, pauseMs: 5 };

/** The answers to requests that no test here is about. */
const ROUTINE: Readonly<Record<string, unknown>> = {
  "backup-disk": [],
  "backup-examine": [],
  "backup-list": [],
  "backup-unused": null,
  "data-tasks": [],
  "data-untouched": false,
  "drop": [],
};
const NEEDS_UPGRADE = /node node1 has a version .*fleet upgrade --all/;
const RESTORE_A = {
  name: "a",
  kind: "restore",
  nodeId: "node1",
  parts: [{ Name: "a", Snapshot: "11111111", Time: "", Slots: [] }],
} as const;
const staged = (...names: string[]) => names.map((name) => ({ name, bytes: 100, kept: "whole" }));

/** Sets up a leader with a store, and a fake node whose responses the test supplies. */
function world() {
  const clock = new ManualClock();
  const store = new MemoryStore(FEATURES);
  let ids = 0;
  const newId = () => `job${++ids}`;
  const write = <T>(change: (tx: Transaction) => T): T => {
    const tx = new Transaction(store, clock.now());
    const result = change(tx);
    const changes = tx.changes();
    if (changes.length > 0) store.apply(store.index + 1, decodeChanges(encodeChanges(changes)));
    return result;
  };
  /** The number of upcoming writes that the managers will reject. */
  const refusals = { left: 0 };
  const call = ((method, args) =>
    Promise.resolve().then(() => {
      if (refusals.left > 0) {
        refusals.left--;
        throw new FleetError("unavailable", "no space left for the log");
      }
      return write((tx) =>
        perform({ ...controlContext(), tx, newId, nowMs: clock.now() }, method, args)
      );
    })) as LeaderVolumesOptions["perform"];
  write((tx) => {
    const BackupRepository = {
      URL: "/backup",
      Password: "secret",
      Env: {},
      CreatedAt: "2026-01-01T00:00:00Z",
    };
    const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
    tx.create(
      "cluster",
      { ID: "c", Spec: { Name: "default" }, RootCA, BackupRepository } as Cluster,
    );
    const Description = {
      Hostname: "node1",
      Levels: OWN_LEVELS,
      Volumes: {},
    };
    const node = { ID: "node1", Role: "worker", Spec: {}, Status: { State: "ready" }, Description };
    tx.create("node", node as Node);
    for (const ID of ["a", "b"]) tx.create("volume", { ID, Places: [{ NodeID: "node1" }] });
  });
  /** Requests to the node that the test has not answered yet. */
  const asked: { what: string; request: BackupRequest; answer: (result: unknown) => void }[] = [];
  const seen: string[] = [];
  /** For how long the next request advances. */
  const progress = { minutes: 0 };
  const ask = (_node: string, path: string, signal: AbortSignal): Promise<HttpAnswer> => {
    const [name = "", query] = path.split("?");
    const { request: text, ...plain } = Object.fromEntries(new URLSearchParams(query));
    const request = text === undefined ? plain : JSON.parse(text);
    // A replacement goes by the name of its step.
    const what = name === "data-replace" ? plain["step"] ?? request.step : name;
    if (what in ROUTINE) return Promise.resolve(resultLines(() => Promise.resolve(ROUTINE[what])));
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    seen.push(`${what} ${request.name ?? ""}`.trim());
    asked.push({ what, request, answer: resolve });
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
    const body = (async function* () {
      while (progress.minutes-- > 0) {
        await sleep(clock, 60_000, signal);
        yield new TextEncoder().encode('{"Progress":{"Advanced":true}}\n');
      }
      const result = await promise;
      const line = result instanceof FleetError
        ? { Problem: result.message, Kind: result.kind, Facts: result.facts }
        : { Result: result ?? null };
      yield new TextEncoder().encode(`${JSON.stringify(line)}\n`);
    })();
    return Promise.resolve({ status: 200, contentType: "", body });
  };
  const logger = { ...silentLogger, faults: new Faults(clock) };
  const lead = () => {
    const leading = new AbortController();
    const work = new VolumeWork({ store, clock, logger, ask, perform: call });
    new VolumeBackups(work).start(leading.signal);
    return () => leading.abort();
  };
  /** Answers the only open request, which must be `what`, and returns its parameters. */
  const answer = async (what: string, result?: unknown): Promise<BackupRequest> => {
    await clock.settle();
    assert.deepEqual(asked.map((open) => open.what), [what]);
    const [open] = asked.splice(0);
    open!.answer(result);
    await clock.settle();
    return open!.request;
  };
  const begin = (name: string) => call("volume.start-job", { name, kind: "backup" });
  const volume = (name: string) => store.get("volume", name)!;
  const job = (name: string) => findDataJob(store, volume(name).Reserved?.ID ?? "");
  /** Adds a running task of `db` that uses both volumes. */
  const useBoth = () =>
    write((tx) => {
      const Mounts = ["a", "b"].map((Source) => ({ Type: "volume" as const, Source }));
      const more = { ServiceAnnotations: { Name: "db" }, container: { Mounts } };
      tx.create("task", makeTask("t", { Status: { State: "running" }, ...more }));
    });
  const restoreBoth = () => {
    const parts = ["a", "b"].map((Name) => ({ Name, Snapshot: "11111111", Time: "", Slots: [] }));
    return call("volume.start-job", { name: "b", kind: "restore", nodeId: "node1", parts });
  };
  const cancel = () => call("job.cancel", { name: "a", job: job("a")!.ID });
  const describe = (Levels: Record<string, number>) =>
    write((tx) => {
      const node = tx.get("node", "node1")!;
      tx.update("node", { ...node, Description: { ...node.Description, Levels } });
    });
  return {
    describe,
    progress,
    useBoth,
    restoreBoth,
    cancel,
    clock,
    write,
    asked,
    seen,
    lead,
    answer,
    begin,
    volume,
    job,
    call,
    refusals,
    faults: logger.faults,
  };
}

Deno.test("backups run one after the other, and old snapshots are removed while no other run uses the repository", async () => {
  const { lead, answer, begin, volume, seen } = world();
  const stop = lead();
  await begin("a");
  await begin("b");
  await answer("backup-read", "11111111");
  const { parent, quiet } = await answer("backup-save", SAVED);
  assert.deepEqual([parent, quiet], ["11111111", "freeze"]);
  await answer("backup-after");
  await answer("backup-tidy", new FleetError("invalid", "no"));
  assert.equal(volume("a").LastBackup?.Snapshot, "12345678");
  assert.equal(volume("a").LastBackup?.Note, "old snapshots stay: no");
  assert.equal(volume("a").LastBackup?.Reason, "snapshots-stay");
  await answer("backup-read", "22222222");
  assert.deepEqual(seen.at(-1), "backup-save b");
  stop();
});

Deno.test("a new leader continues a backup that the old one began", async () => {
  const { lead, answer, begin, volume, job, asked, clock } = world();
  const stop = lead();
  await begin("a");
  await answer("backup-read", "11111111");
  stop();
  await clock.settle();
  asked.splice(0);
  assert.equal(job("a")?.Phase, "run");
  lead();
  for (const [what, result] of [["read", "1"], ["save", SAVED], ["after"], ["tidy"]] as const) {
    await answer(`backup-${what}`, result);
  }
  assert.equal(job("a"), undefined);
  assert.equal(volume("a").LastBackup?.Problem, undefined);
});

Deno.test("the lock of a killed run is removed on the machine of that run, and the backup continues", async () => {
  const { lead, answer, begin, job, clock } = world();
  lead();
  await begin("a");
  const facts = { lockHolder: "node1" };
  await answer("backup-read", new FleetError("unavailable", "it is locked", { facts }));
  await answer("backup-unlock");
  await clock.advance(10_000);
  await answer("backup-read", "11111111");
  await answer("backup-save", SAVED);
  assert.equal(job("a")?.Phase, "run");
});

Deno.test("a check records that its snapshot is unread", async () => {
  const { lead, answer, volume, call } = world();
  lead();
  await call("volume.start-job", { name: "a", kind: "check", snapshot: "11111111" });
  await answer("backup-check", new FleetError("invalid", "no", { facts: { isUnread: true } }));
  const { Problem, Reason } = volume("a").LastCheck!;
  assert.deepEqual([Problem, Reason], ["no", "unread"]);
});

Deno.test("the commands for the time after a backup run even after a failure", async () => {
  const { lead, answer, begin, volume } = world();
  lead();
  await begin("a");
  await answer("backup-read", new FleetError("conflict", "pg_dump ended with code 1"));
  assert.equal((await answer("backup-after")).isSaved, false);
  assert.equal(volume("a").LastBackup?.Problem, "pg_dump ended with code 1");
});

Deno.test("a cancelled backup ends at once", async () => {
  const { lead, answer, begin, volume, asked, cancel, clock } = world();
  lead();
  await begin("a");
  await clock.settle();
  assert.equal(asked.splice(0).length, 1);
  await cancel();
  await clock.settle();
  assert.equal(volume("a").LastBackup?.Problem, "it was cancelled");
  assert.equal((await answer("backup-after")).isSaved, false);
  assert.deepEqual(asked, []);
});

Deno.test("a service's tasks stop for the last pass of a backup if its labels ask for this", async () => {
  const { lead, answer, begin, volume, job, write, clock } = world();
  const container = { Mounts: [{ Type: "volume" as const, Source: "a", Target: "/data" }] };
  const task = makeTask("t", { Status: { State: "running" }, ServiceID: "s", container });
  write((tx) => {
    const Labels = { "docker-volume-backup.stop-during-backup": "true" };
    tx.create("service", { ID: "s", Spec: { Name: "web", Labels } } as unknown as Service);
    tx.create("task", task);
  });
  lead();
  await begin("a");
  await answer("backup-read", "11111111");
  assert.equal(job("a")?.Phase, "stop");
  assert.equal((await answer("backup-save", new FleetError("conflict", "in use"))).quiet, "unused");
  write((tx) => tx.update("task", { ...tx.get("task", "t")!, Status: { State: "shutdown" } }));
  await clock.advance(1_000);
  await answer("backup-save", SAVED);
  assert.equal(job("a")?.Phase, "run");
  write((tx) => tx.create("task", { ...task, ID: "t2" }));
  await clock.advance(1_000);
  await answer("backup-after");
  await answer("backup-tidy");
  assert.ok(volume("a").LastBackup!.PauseMs! >= 1_000);
});

Deno.test("stopped tasks wait for as long as their backup advances, and a long pause is reported", async () => {
  const { lead, answer, begin, write, clock, progress } = world();
  write((tx) => {
    const Labels = { "io.fleet.backup.stop": "true" };
    tx.create("service", { ID: "s", Spec: { Name: "web", Labels } } as unknown as Service);
    const container = { Mounts: [{ Type: "volume" as const, Source: "a", Target: "/data" }] };
    tx.create("task", makeTask("t", { Status: { State: "running" }, ServiceID: "s", container }));
  });
  lead();
  await begin("a");
  await clock.settle();
  progress.minutes = 15;
  await answer("backup-read", "11111111");
  for (let minute = 0; minute < 15; minute++) await clock.advance(60_000);
  await answer("backup-save", SAVED);
  await answer("backup-after");
  await answer("backup-tidy");
  const problem = write((tx) => [...gapProblems(tx)]).find(({ Kind }) => Kind === "backup-pause");
  assert.match(problem!.Sentence, /paused the app for 15 minutes/);
});

Deno.test("a backup stops no task whose engine has lost its firewall chains", async () => {
  const { lead, answer, begin, write, volume } = world();
  write((tx) => {
    const Labels = { "io.fleet.backup.stop": "true" };
    tx.create("service", { ID: "s", Spec: { Name: "web", Labels } } as unknown as Service);
    const container = { Mounts: [{ Type: "volume" as const, Source: "a", Target: "/data" }] };
    const task = makeTask("t", { Status: { State: "running" }, ServiceID: "s", container });
    tx.create("task", { ...task, NetworksAttachments: [{ NetworkID: "n", Name: "back" }] });
  });
  lead();
  await begin("a");
  await answer("lacks-engine-chains", true);
  assert.match(volume("a").LastBackup!.Problem!, /firewall chains.*nothing was stopped/);
});

Deno.test("the pause of a job counts from the stop of the tasks, also after a change of leader", async () => {
  const { lead, answer, begin, volume, job, write, asked, call, clock } = world();
  const changeLeader = async (stop: () => void) => {
    await clock.advance(20_000);
    assert.equal(job("a")?.Phase, "stop");
    stop();
    await clock.settle();
    asked.splice(0);
    const next = lead();
    await clock.advance(20_000);
    return next;
  };
  let stop = lead();
  await call("volume.start-job", RESTORE_A);
  await clock.advance(60_000);
  await answer("stage", staged("a"));
  stop = await changeLeader(stop);
  await answer("complete", []);
  await answer("replace", []);
  assert.equal(volume("a").LastRestore?.PauseMs, 40_000);

  write((tx) => {
    const Labels = { "io.fleet.backup.stop": "true" };
    tx.create("service", { ID: "s", Spec: { Name: "web", Labels } } as unknown as Service);
    const container = { Mounts: [{ Type: "volume" as const, Source: "a", Target: "/data" }] };
    tx.create("task", makeTask("t", { Status: { State: "running" }, ServiceID: "s", container }));
  });
  await begin("a");
  await answer("backup-read", "11111111");
  stop = await changeLeader(stop);
  await answer("backup-save", SAVED);
  await answer("backup-after");
  await answer("backup-tidy");
  assert.equal(volume("a").LastBackup?.PauseMs, 40_000);
  stop();
});

Deno.test("a restore ends well although the connection breaks while the data takes its place", async () => {
  const { lead, answer, volume, call, clock } = world();
  lead();
  await call("volume.start-job", RESTORE_A);
  await answer("stage", staged("a"));
  await answer("complete", []);
  await answer("replace", new FleetError("unavailable", "the node ended before it answered"));
  await clock.advance(5_000);
  await answer("replace", []);
  assert.equal(volume("a").LastRestore?.Bytes, 100);
  assert.equal(volume("a").LastRestore?.Problem, undefined);
});

Deno.test("the snapshots of a lost node's data do not count as old ones of another node's data", async () => {
  const { lead, answer, begin, write } = world();
  lead();
  const isApart = async (name: string) => {
    await begin(name);
    await answer("backup-read", "11111111");
    await answer("backup-save", SAVED);
    await answer("backup-after");
    return (await answer("backup-tidy")).ownHistory;
  };
  assert.equal(await isApart("a"), false);
  write((tx) => {
    tx.create("node", { ...tx.get("node", "node1")!, ID: "node2", Status: { State: "down" } });
    const Places = [{ NodeID: "node1", UsedAt: "2026-01-01T00:00:00Z" }, { NodeID: "node2" }];
    tx.update("volume", { ...tx.get("volume", "a")!, Places });
  });
  assert.equal(await isApart("a"), true, "the data of both nodes is known");
  write((tx) => {
    const container = { Mounts: [{ Type: "volume" as const, Source: "b", Target: "/data" }] };
    const { Slot: _, ...task } = makeTask("t", { Status: { State: "running" }, container });
    tx.create("task", task);
  });
  assert.equal(await isApart("b"), true, "a global service has data of its own on each node");
});

Deno.test("a backup whose state cannot be stored is tried again after a pause", async () => {
  const { clock, lead, answer, begin, job, refusals } = world();
  await begin("a");
  refusals.left = 20;
  const stop = lead();
  await clock.settle();
  assert.equal(refusals.left, 18, "it was tried again at once");
  refusals.left = 0;
  await clock.advance(5_000);
  await answer("backup-read", "11111111");
  assert.equal(job("a")?.Phase, "run");
  stop();
});

Deno.test("two scheduled volumes of one task get one backup, with the rules that keep most", async () => {
  const { lead, answer, volume, useBoth, write, clock, asked } = world();
  useBoth();
  const Since = new Date(clock.now()).toISOString();
  write((tx) => {
    for (const [name, Keep] of [["a", { Last: 2, Daily: 7 }], ["b", { Last: 5 }]] as const) {
      const BackupPlan = { Schedule: "@every 1h", Keep, Since };
      tx.update("volume", { ...tx.get("volume", name)!, BackupPlan });
    }
  });
  const stop = lead();
  await clock.advance(3_620_000);
  const { name, others, slots } = await answer("backup-read", "11111111");
  assert.deepEqual([name, others, slots], ["a", ["b"], { a: ["db.1"], b: ["db.1"] }]);
  await answer("backup-save", SAVED);
  await answer("backup-after");
  assert.deepEqual((await answer("backup-tidy")).keep, { Last: 5, Daily: 7 });
  await clock.advance(60_000);
  assert.deepEqual(asked, []);
  assert.deepEqual(volume("b").LastBackup, volume("a").LastBackup);
  assert.deepEqual(volume("b").LastBackup?.Names, ["a", "b"]);
  stop();
});

Deno.test("a node of another version begins no backup, and a scheduled one fails with the reason", async () => {
  const { lead, begin, volume, write, clock, seen, describe } = world();
  describe({ kernel: 4, volumes: 4 });
  await assert.rejects(begin("a"), NEEDS_UPGRADE);
  const BackupPlan = { Schedule: "@every 1h", Since: new Date(clock.now()).toISOString() };
  write((tx) => tx.update("volume", { ...volume("a"), BackupPlan }));
  const stop = lead();
  await clock.advance(3_620_000);
  assert.match(volume("a").LastBackup!.Problem!, NEEDS_UPGRADE);
  assert.deepEqual(seen, []);
  stop();
});

Deno.test("a restore that a node of 0.3.0 has begun to put in place waits for its upgrade", async () => {
  const { lead, answer, volume, job, restoreBoth, clock, call, seen, describe } = world();
  await restoreBoth();
  const change = { Phase: "stop", Bytes: 200, Replacing: true } as const;
  await call("job.progress", { id: job("a")!.ID, change });
  describe({ kernel: 3, volumes: 3 });
  const stop = lead();
  for (let turn = 0; turn < 100; turn++) await clock.advance(10_000);
  assert.match(job("a")!.Problem!, NEEDS_UPGRADE);
  assert.deepEqual(seen, []);
  describe(OWN_LEVELS);
  await clock.advance(15_000);
  await answer("replace", []);
  assert.deepEqual([job("a"), volume("a").LastRestore?.Problem], [undefined, undefined]);
  stop();
});

Deno.test("a restore that has replaced one volume outlasts a failure, a cancellation and its leader", async () => {
  const { lead, answer, volume, job, restoreBoth, cancel, clock, asked } = world();
  const stop = lead();
  await restoreBoth();
  await answer("stage", staged("a", "b"));
  await answer("complete", []);
  await answer("replace", new FleetError("invalid", "the disk is read-only"));
  await assert.rejects(cancel(), /has begun to replace the data/);
  for (const name of ["a", "b"]) {
    const { Phase, Problem } = job(name)!;
    assert.deepEqual([Phase, Problem], ["stop", "the disk is read-only"]);
  }
  stop();
  await clock.settle();
  asked.splice(0);
  lead();
  await answer("replace", []);
  assert.deepEqual([job("a"), volume("b").LastRestore?.Bytes], [undefined, 200]);
});

Deno.test("a restore replaces nothing until all its data has arrived and is unused", async () => {
  const { lead, answer, volume, job, restoreBoth, cancel, seen, clock } = world();
  lead();
  await restoreBoth();
  await answer("stage", new FleetError("invalid", "no space"));
  assert.deepEqual([job("a"), volume("a").LastRestore?.Problem], [undefined, "no space"]);
  await restoreBoth();
  await answer("stage", staged("a", "b"));
  await answer("complete", new FleetError("conflict", "in use"));
  await cancel();
  await clock.advance(1_000);
  assert.equal(volume("b").LastRestore?.Problem, "it was cancelled");
  assert.deepEqual(seen.filter((what) => what.startsWith("replace")), []);
});

Deno.test("a restore that a container blocks before the first replacement fails for good", async () => {
  const { lead, answer, volume, job, restoreBoth, clock } = world();
  lead();
  await restoreBoth();
  await answer("stage", staged("a", "b"));
  await answer("complete", []);
  await clock.advance(4 * 60_000);
  await answer("replace", new FleetError("conflict", "in use"));
  assert.deepEqual([job("a"), volume("a").LastRestore?.Problem], [undefined, "in use"]);
});

Deno.test("a scheduled backup that is refused does not hold up the next volume", async () => {
  const { lead, seen, write, clock, refusals } = world();
  const BackupPlan = { Schedule: "@every 1h", Since: new Date(clock.now()).toISOString() };
  write((tx) => {
    for (const name of ["a", "b"]) tx.update("volume", { ...tx.get("volume", name)!, BackupPlan });
  });
  refusals.left = 1;
  const stop = lead();
  await clock.advance(3_620_000);
  assert.deepEqual(seen, ["backup-read b"]);
  stop();
});

Deno.test("a scheduled backup that cannot begin is a fault until it begins", async () => {
  const { lead, write, volume, clock, refusals, faults } = world();
  const BackupPlan = { Schedule: "* * * * *", Since: "2000-01-01T00:00:00Z" };
  write((tx) => tx.update("volume", { ...volume("a"), BackupPlan }));
  refusals.left = 15;
  lead();
  await clock.advance(150_000);
  assert.deepEqual(faults.listed(), { "backup-unstarted": "a: no space left for the log" });
  await clock.advance(150_000);
  assert.deepEqual(faults.listed(), {});
});

Deno.test("a failed backup also says that its command for afterwards failed", async () => {
  const { lead, answer, begin, volume } = world();
  lead();
  await begin("a");
  await answer("backup-read", new FleetError("conflict", "no dump"));
  await answer("backup-after", new FleetError("conflict", "still locked"));
  assert.equal(volume("a").LastBackup?.Problem, "no dump; afterwards, still locked");
});

Deno.test("a backup has the time of its snapshot, however late its job ends", async () => {
  const { clock, lead, begin, answer, volume } = world();
  const end = lead();
  await begin("a");
  await clock.advance(5_000);
  await answer("backup-read", "11111111");
  const savedMs = clock.now();
  await clock.advance(5_000);
  await answer("backup-save", SAVED);
  await answer("backup-after");
  await answer("backup-tidy");
  assert.equal(Date.parse(volume("a").LastBackup!.At), savedMs);
  end();
});
