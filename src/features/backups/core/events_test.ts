import assert from "node:assert/strict";
import type { Applied } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { eventsOf } from "@/src/api/events/cluster_event.ts";
import { FEATURES } from "@/src/wiring/features.ts";

const BEFORE = { ID: "db_data", Places: [] } as unknown as Volume;
const RESULT = { ID: "job1", NodeID: "node1", At: "2026-01-01T03:00:00Z" };

const eventOfChange = (object: Volume, previous: Volume = BEFORE) => {
  const [event] = eventsOf(
    { op: "update", table: "volume", object, previous } as Applied,
    0,
    FEATURES,
  );
  return event && [event.Type, event.Action, event.Actor.Attributes, event.time];
};

Deno.test("the end of a backup and of a restore is an event, with the reason of a failure", () => {
  const UpdatedAt = "2026-01-01T03:20:00.000Z";
  const done = { ...BEFORE, UpdatedAt, LastBackup: { ...RESULT, Snapshot: "12345678" } };
  const at = Date.parse(UpdatedAt) / 1000;
  const who = { name: "db_data", node: "node1" };
  assert.deepEqual(eventOfChange(done), ["volume", "backup", { ...who, snapshot: "12345678" }, at]);
  assert.equal(eventOfChange({ ...done, BackupOf: "node1" }, done), undefined);
  assert.deepEqual(
    eventOfChange({ ...done, LastRestore: { ...RESULT, ID: "job2", Problem: "disk full" } }, done),
    ["volume", "restore_failed", { ...who, error: "disk full" }, at],
  );
});
