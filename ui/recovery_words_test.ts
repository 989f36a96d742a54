import assert from "node:assert/strict";
import type { Way } from "@/src/model/tasks/wait.ts";
import { dateTime } from "./format.ts";
import { recoveryLabel, recoveryLoss, recoveryPage } from "./recovery_words.ts";

const of = (...Steps: Way[]) => ({ ID: "stack/a", App: "a", Services: [], Nodes: [], Steps });
const copy: Way = { Text: "", Kind: "copy", Names: ["db"], At: "2026-01-02T03:43:00Z" };
const backup: Way = { Text: "", Kind: "backup", Names: ["files"], At: "2026-01-02T03:36:00Z" };
const empty: Way = { Text: "", Kind: "reset", Names: ["cache"] };

Deno.test("a recovery names its oldest source, and never hides an empty start", () => {
  assert.deepEqual(
    [of(copy), of(copy, backup), of(copy, empty), of(empty)].map(recoveryLabel),
    ["Fail over", "Recover", "Recover, partly empty", "Start empty"],
  );
  assert.ok(recoveryLoss(of(copy, backup)).includes(dateTime(Date.parse(backup.At!))));
  assert.match(recoveryLoss(of(copy, empty)), /^Loses all data of cache: .* written after /);
});

Deno.test("a stack is restored as a whole only if none of its lost data has a newer source", () => {
  const part = { ...backup, Stack: "a" };
  assert.deepEqual(
    [of(part, part), of(part, copy)].map(recoveryPage),
    ["#/stack/a/restore", "#/volumes/recover/stack/a"],
  );
});
