import assert from "node:assert/strict";
import { makeTask } from "@/tests/support/make_task.ts";
import { MemoryStore } from "../store/memory_store.ts";
import { FEATURES } from "../../wiring/features.ts";
import { taskJson } from "./task.ts";

const shown = (more: object) => taskJson(new MemoryStore(FEATURES), { ...makeTask("t"), ...more });

Deno.test("a task shows the time of its restart only while it waits for it", () => {
  const NotBefore = "2026-11-21T15:04:05.678Z";
  const restarted = { NotBefore, RestartCount: 1, Status: { State: "ready" } };
  assert.equal(shown({ ...restarted, DesiredState: "ready" }).RestartsAt, NotBefore);
  assert.equal(shown({ ...restarted, DesiredState: "running" }).RestartsAt, undefined);
});

Deno.test("the status of a task has Docker's fields only", () => {
  const { Status } = shown({
    Status: { State: "rejected", AppliedAt: "x", Fault: { Pull: true } },
  });
  assert.deepEqual(Status, { State: "rejected", PortStatus: {} });
});
