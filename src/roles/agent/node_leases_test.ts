import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "../../base/faults.ts";
import { silentLogger } from "../../base/log.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { NodeLeases } from "./node_leases.ts";

Deno.test("with an unreadable lease, tasks with data do not resume without a manager", () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const leases = new NodeLeases({
    clock,
    logger: { ...silentLogger, faults },
    storage: {
      read: (record: string) => record === "terms" ? assert.fail("I/O error") : undefined,
    },
  } as never);
  leases.start();
  assert.deepEqual(faults.listed(), { "lease-unread": "I/O error" });
  const Mounts = [{ Type: "volume", Source: "db", Target: "/data" }] as const;
  assert.match(
    leases.veto(makeTask("t1", { container: { Mounts } })) ?? "",
    /may have failed over/,
  );
  assert.equal(leases.veto(makeTask("t2")), undefined);
});
