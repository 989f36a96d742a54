import assert from "node:assert/strict";
import { checkState } from "./check_state.ts";
import type { BackupCheck } from "@/src/model/data/volume_backup.ts";

Deno.test("an app's backups are only as checked as the least checked one", () => {
  const CheckedAt = "2026-01-01T01:00:00Z";
  const read = { CheckedAt, ReadAt: CheckedAt };
  const said = (checks: BackupCheck[], damaged = 0): string =>
    Object.values(checkState(checks, damaged, Date.parse("2026-01-01T03:00:00Z"))).join(" ");
  assert.equal(said([read]), "ok 2 h ago, all data read");
  assert.equal(said([read, { CheckedAt }]), "ok 2 h ago, structure only");
  assert.equal(said([read, {}]), "idle not yet");
  assert.equal(said([]), "idle not yet");
  assert.equal(said([read], 2), "busy 2 h ago; 2 older backups damaged");
  assert.equal(said([read, { CheckedAt, Damaged: true }], 1), "bad 2 h ago: damaged");
});
