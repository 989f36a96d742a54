import assert from "node:assert/strict";
import { startFailure } from "./started.ts";
import type { Look } from "./watch.ts";

Deno.test("one refusal is no failure until the leader has decided against another try", () => {
  const CreatedAt = "2026-11-20T11:00:00Z";
  const failure = (DesiredState: string) => {
    const task = { CreatedAt, DesiredState, Status: { State: "rejected", Err: "port in use" } };
    const look = { tasks: [task], containers: [{ name: "web", state: "exited", task }] };
    return startFailure(look as unknown as Look, CreatedAt);
  };
  assert.equal(failure("running"), undefined);
  assert.equal(failure("shutdown"), "web does not start: port in use");
});
