import assert from "node:assert/strict";
import type { ApiClient } from "@/src/client/client.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import { managerContact } from "./worker.ts";

Deno.test("a worker without a session gets advice on clocks only if its agent suspects one", async () => {
  const client = { get: () => Promise.resolve({ ok: true }) } as unknown as ApiClient;
  const fix = async (health: Partial<Health>) =>
    (await managerContact(client, "w1", ["10.0.0.1:2377"], health as Health)).fix!;
  assert.match(await fix({ SessionProblem: "refused", SessionSuspect: "clock" }), /^timedatectl/);
  assert.equal(
    await fix({ SessionProblem: "cannot reach clock-1" }),
    "run fleet doctor on a manager",
  );
});
