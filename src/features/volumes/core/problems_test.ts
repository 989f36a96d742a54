import assert from "node:assert/strict";
import { figures, problems } from "./problems.ts";
import { ago, checked, node, NOW, storeWith, task } from "@/tests/support/problem_state.ts";

Deno.test("problems and metrics tell which volumes lack their backup", () => {
  const good = { ID: "j", NodeID: "n", At: "2026-01-01T03:00:00Z" };
  const volume = [
    { ID: "db", Places: [], LastBackup: { ...good, Problem: "disk full" }, GoodBackup: good },
    { ID: "files", Places: [], LastBackup: good },
    { ID: "scratch", Places: [] },
  ];
  assert.deepEqual(checked({ volume }).ways, ["fleet volume backup db"]);
  assert.deepEqual(checked({ volume: volume.slice(1) }).fine, [
    "backups of volumes are up to date (1)",
  ]);
  assert.deepEqual(figures.map(({ values }) => values(storeWith({ volume }), NOW)), [
    [["db", 1767236400], ["files", 1767236400]],
    [["db", 1], ["files", 0]],
  ]);
});

Deno.test("a cluster that starts tasks without their data is told to change that", () => {
  const under = (
    Policy: object,
  ) => [...problems(storeWith({ cluster: [{ ID: "c", Spec: {}, Policy }] }), NOW)];
  assert.match(under({})[0]!.Sentence, /empty volumes/);
  assert.deepEqual(under({ Volumes: "stay" }), []);
});

Deno.test("a service without its data shows where the data is, and links to a move", () => {
  const Spec = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "db", Target: "/d" }] } };
  const { problems: [found] } = checked({
    node: [node("1"), node("2")],
    task: [task("running", {}, { Spec })],
    volume: [{ ID: "db", Places: [{ NodeID: "1", NewerOn: "2" }, { NodeID: "2" }] }],
  });
  assert.equal(found!.WayOut, "fleet volume move --from h2 db h1");
  assert.equal(found!.Actions![0]!.Page, "#/volumes/move/2/db?to=1");
});

const SAVED = { ID: "j", NodeID: "1", At: ago(60) };
const withBackup = (more: object) =>
  checked({
    cluster: [{ ID: "c", Spec: {}, BackupRepository: {} }],
    volume: [{ ID: "db", Places: [], LastBackup: SAVED, ...more }],
  });

Deno.test("a backup that a check could not read is a problem, even after a newer backup", () => {
  const after = (Problem?: string) => withBackup({ LastCheck: { At: ago(600), Problem } });
  assert.deepEqual(after("snapshot 1a cannot be read: damaged").said, [
    "warning volume-backup: the last check failed: snapshot 1a cannot be read: damaged",
  ]);
  assert.deepEqual([after().said, after("it was cancelled").said], [[], []]);
  const LastCheck = { At: ago(600), Problem: "in other words", Reason: "unread" };
  assert.deepEqual(withBackup({ LastCheck }).ways, ["fleet volume check db"]);
});

Deno.test("nobody is told to back up data that may have begun empty", () => {
  const refused = { ...SAVED, Problem: "in other words", Reason: "other-data" };
  const before = { ...SAVED, Problem: "the data may be other: fleet volume restore db restores" };
  const Places = [{ NodeID: "2", Backup: refused }];
  for (const state of [{ LastBackup: refused }, { LastBackup: before }, { Places }]) {
    assert.deepEqual(withBackup(state).ways, ["fleet volume snapshots db"]);
  }
});

Deno.test("a failed command after a backup is a warning, and snapshots that stay are a notice", () => {
  const severity = (Note: string, Reason?: string) =>
    withBackup({ LastBackup: { ...SAVED, Note, Reason } }).problems[0]!.Severity;
  assert.equal(severity('the command "occ" in container app ended with code 1'), "warning");
  assert.equal(severity("403", "snapshots-stay"), "notice");
});

Deno.test("a copy that cannot take over as planned is a problem, unless a witness is just off", () => {
  const Spec = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "db", Target: "/d" }] } };
  const Lease = { Data: [], Witnesses: [{ NodeID: "2" }], Problem: "the port is blocked" };
  const said = (witness: string, TakeOverMs: number) =>
    checked({
      node: [node("1", "ready", { Lease }), node("2", witness)],
      task: [task("running", {}, { Spec })],
      volume: [{
        ID: "db",
        Places: [{ NodeID: "1" }],
        CopyPlan: { Count: 2, EveryMs: 60_000, TakeOverMs },
        Copies: [{ NodeID: "2", From: "1", At: ago(1) }],
      }],
    }).said.join();
  assert.match(
    said("ready", 60_000),
    /warning volume-copy: .*h1 got no lease: the port is blocked/,
  );
  assert.doesNotMatch(said("down", 60_000) + said("ready", 0), /lease/);
});
