import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { DATA_MOVES } from "../../model/tasks/task.ts";
import { rowOf } from "./rows.ts";

Deno.test("a task that was stopped for a move of its data has not failed", () => {
  const stateOf = (Err: string) =>
    rowOf("task", makeTask("t", { Status: { State: "rejected", Err } })).state;
  assert.deepEqual([stateOf(DATA_MOVES), stateOf("no such image")], ["shutdown", "rejected"]);
});
