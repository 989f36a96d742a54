import assert from "node:assert/strict";
import { ago, checked, node, service, task } from "@/tests/support/problem_state.ts";

const JOB = { Mode: { ReplicatedJob: {} } };
const after = (spec: object, ...states: string[]) => {
  const Runs = states.map((State) => ({ Due: ago(7200), State, Err: "why" }));
  return checked({ service: [service("backup", spec, { Schedule: { Runs } })] });
};

Deno.test("a scheduled job without tasks is fine, unless its last run failed or did not start", () => {
  assert.deepEqual(after(JOB).fine, ["its first run is not due yet"]);
  assert.deepEqual(after(JOB, "failed", "complete").said, []);
  assert.deepEqual(after(JOB, "failed").said, [
    "warning run-failed: its last run failed: why (2 hours ago)",
  ]);
  assert.match(after(JOB, "running", "skipped").said.join(), /was skipped/);
  const stopped = {
    Labels: { "fleet.stopped.replicas": "0" },
    Mode: { Replicated: { Replicas: 0 } },
  };
  assert.deepEqual(after(stopped, "skipped").fine, ["it is stopped, with its schedule"]);
});

Deno.test("a service that is restarted on a schedule must also run between these times", () => {
  assert.match(after({}, "complete").said.join(), /0 of 1 run/);
});

Deno.test("scaling that has no figures of a running service for minutes is a problem", () => {
  const said = (blindS: number, runsS: number, state = "ready") => {
    const Scaling = { State: "blind", Reason: "its tasks give no figures", CheckedAt: ago(blindS) };
    return checked({
      node: [node("1", state)],
      service: [
        service("web", { Labels: { "fleet.replicas.max": "3", "fleet.target.cpu": "50" } }, {
          Scaling,
        }),
      ],
      task: [task("running", {}, { RunningAt: ago(runsS) })],
    }).said.filter((line) => line.includes("scaling"));
  };
  assert.deepEqual(said(300, 300), [
    "warning scaling-blind: it is not scaled, because its tasks give no figures",
  ]);
  assert.deepEqual([said(20, 300), said(300, 20), said(300, 300, "down")], [[], [], []]);
});
