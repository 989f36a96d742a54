import assert from "node:assert/strict";
import { Gauge, Registry } from "prom-client";
import type { View } from "../../../model/view.ts";
import type { Volume } from "../../../model/volume.ts";
import { backupFigures } from "./backup_figures.ts";

Deno.test("metrics tell which volumes lack their backup", async () => {
  const registry = new Registry();
  const set = backupFigures((name, help, labelNames) =>
    new Gauge({ name, help, labelNames, registers: [registry] })
  );
  const good = { ID: "j", NodeID: "n", At: "2026-01-01T03:00:00Z" };
  const volumes = [
    { ID: "db_data", Places: [], LastBackup: { ...good, Problem: "disk full" }, GoodBackup: good },
    { ID: "files", Places: [], LastBackup: good },
    { ID: "scratch", Places: [] },
  ] as unknown as Volume[];
  set({ all: () => volumes } as unknown as View);
  const lines = (await registry.metrics()).split("\n").filter((line) => /^volume/.test(line));
  assert.deepEqual(lines, [
    'volume_backup_timestamp_seconds{volume="db_data"} 1767236400',
    'volume_backup_timestamp_seconds{volume="files"} 1767236400',
    'volume_backup_missing{volume="db_data"} 1',
    'volume_backup_missing{volume="files"} 0',
  ]);
});
