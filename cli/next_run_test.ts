import assert from "node:assert/strict";
import { tellNextJob, tellNextRun } from "./next_run.ts";
import { FakeEnvironment } from "./testing/fake_environment.ts";

function told(saved: Parameters<typeof tellNextRun>[2]): string[] {
  const lines: string[] = [];
  const env = new FakeEnvironment({ variables: { TZ: "America/New_York" } });
  tellNextRun({ env, warn: (line) => lines.push(line) }, "backup", saved);
  return lines;
}

Deno.test("a saved schedule names its zone, and its next run in local time", () => {
  assert.deepEqual(told({ Schedule: "0 3 * * *" }), [
    "Next backup: 2026-11-20 22:00 local time (America/New_York)",
    "The schedule's times are in UTC. For another zone, add --time-zone America/New_York",
  ]);
  assert.deepEqual(told({ Schedule: "0 3 * * *", Zone: "Europe/Berlin" }), [
    "Next backup: 2026-11-20 21:00 local time (America/New_York)",
    "The schedule's times are in Europe/Berlin.",
  ]);
  assert.equal(told({ Schedule: "@every 6h" }).length, 1);
  for (const Schedule of ["", "never", undefined]) assert.deepEqual(told({ Schedule }), []);
});

Deno.test("a scheduled service that runs all the time has a next restart, and no next run", () => {
  const toldOf = (spec: object): string => {
    const lines: string[] = [];
    const context = { env: new FakeEnvironment(), warn: (line: string) => lines.push(line) };
    tellNextJob(context, { Name: "a", Labels: { "fleet.schedule": "@daily" }, ...spec });
    return lines.join("\n");
  };
  assert.match(toldOf({}), /^Next restart of a: .*needs the mode replicated-job/s);
  const runsOnce = { TaskTemplate: { RestartPolicy: { Condition: "none" } } };
  for (const spec of [{ Mode: { ReplicatedJob: {} } }, runsOnce]) {
    assert.match(toldOf(spec), /^Next run of a: /);
    assert.doesNotMatch(toldOf(spec), /replicated-job/);
  }
});
