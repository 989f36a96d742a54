import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "../../base/faults.ts";
import { silentLogger } from "../../base/log.ts";
import { makeTask } from "@/tests/support/make_task.ts";
import { AgentSession } from "./agent_session.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { FleetError } from "../../base/errors.ts";
import type { FromDispatcher } from "../../model/calls/session.ts";
import { withWholeAssignments } from "../agent/whole_assignments.ts";

const HOOKS = { onTold: () => {}, stamp: () => undefined };

Deno.test("a claim to another task's container is listed with the claiming node", () => {
  const clock = new ManualClock();
  const faults = new Faults(clock);
  const options = { clock, logger: { ...silentLogger, faults } };
  new AgentSession("n2", "s", {} as never, options as never, HOOKS)
    .refuse({ taskId: "t2", containerId: "c1", owner: makeTask("t1") });
  assert.deepEqual(faults.listed(), { "foreign-claim": "node n2" });
});

Deno.test("assignments that exceed one message arrive in pieces", async () => {
  const cluster = new TestCluster();
  cluster.addNode("a");
  const Spec = { ContainerSpec: { Env: ["x".repeat(1_000_000)] } };
  for (let i = 0; i < 10; i++) {
    const task = makeTask(`t${i}`, { NodeID: "a", Spec, Status: { State: "assigned" } });
    cluster.write((tx) => tx.create("task", task));
  }
  const sent: FromDispatcher[] = [];
  const stream = {
    send: (message: FromDispatcher) =>
      JSON.stringify(message).length > 8_000_000
        ? Promise.reject(new FleetError("invalid", "too long"))
        : Promise.resolve(void sent.push(message)),
  };
  const clock = new ManualClock();
  const options = { clock, logger: silentLogger, store: cluster.store, managers: () => [] };
  new AgentSession("a", "s", stream as never, options, HOOKS).begin();
  await clock.settle();
  const [, last] = await Array.fromAsync(withWholeAssignments(ReadableStream.from(sent)));
  assert(last?.type === "assignments" && last.assignments.kind === "complete");
  assert.equal(last.assignments.update.filter(({ kind }) => kind === "task").length, 10);
});
