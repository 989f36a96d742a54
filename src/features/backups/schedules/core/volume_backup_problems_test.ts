import assert from "node:assert/strict";
import { volumeFigures } from "./volume_backup_problems.ts";
import { ago, checked, NOW, storeWith } from "@/tests/support/problem_state.ts";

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
  assert.deepEqual(volumeFigures.map(({ values }) => values(storeWith({ volume }), NOW)), [
    [["db", 1767236400], ["files", 1767236400]],
    [["db", 1], ["files", 0]],
  ]);
});

const SAVED = { ID: "j", NodeID: "1", At: ago(60) };
const withBackup = (more: object) =>
  checked({
    cluster: [{ ID: "c", Spec: {}, BackupRepository: {} }],
    volume: [{ ID: "db", Places: [], LastBackup: SAVED, ...more }],
  });

Deno.test("a backup that a check could not read is a problem, even after a newer backup", () => {
  const after = (Problem?: string, Reason?: string) =>
    withBackup({ LastCheck: { At: ago(600), Problem, Reason } });
  assert.deepEqual(after("snapshot 1a cannot be read: damaged", "unread").said, [
    "warning volume-backup: the last check failed; snapshot 1a cannot be read: damaged",
  ]);
  assert.deepEqual([after().said, after("it was cancelled").said], [[], []]);
  const LastCheck = { At: ago(600), Problem: "in other words", Reason: "unread" };
  assert.deepEqual(withBackup({ LastCheck }).ways, ["fleet volume check db"]);
});

Deno.test("nobody is told to back up data that may have begun empty", () => {
  const refused = { ...SAVED, Problem: "in other words", Reason: "other-data" };
  const Places = [{ NodeID: "2", Backup: refused }];
  for (const state of [{ LastBackup: refused }, { Places }]) {
    assert.deepEqual(withBackup(state).ways, ["fleet volume snapshots db"]);
  }
});

Deno.test("a failed command after a backup is a warning, and snapshots that stay are a notice", () => {
  const severity = (Note: string, Reason?: string) =>
    withBackup({ LastBackup: { ...SAVED, Note, Reason } }).problems[0]!.Severity;
  assert.equal(severity('the command "occ" in container app ended with code 1'), "warning");
  assert.equal(severity("403", "snapshots-stay"), "notice");
});
