import assert from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { Faults } from "../../base/faults.ts";
import { silentLogger } from "../../base/log.ts";
import { makeTask } from "../../../tests/support/make_task.ts";
import { AgentSession } from "./agent_session.ts";

Deno.test("a claim to another task's container is listed with the claiming node", () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const options = { clock, logger: { ...silentLogger, faults } };
  new AgentSession("n2", "s", {} as never, options as never, () => {})
    .refuse({ taskId: "t2", containerId: "c1", owner: makeTask("t1") });
  assert.deepEqual(faults.listed(), { "foreign-claim": "node n2" });
});
