import assert from "node:assert/strict";
import type { ApiSchedule, ApiService } from "@/src/client/api_types.ts";
import { stepProgress } from "./progress.ts";
import { INITIAL_PROGRESS } from "./progress_state.ts";
import { renderRuns, renderSchedules } from "./runs.ts";
import { plainText } from "./table.ts";

const NOW = Date.parse("2026-12-22T00:00:00Z");
const SCHEDULE: ApiSchedule = {
  Expression: "0 3 * * *",
  Zone: "Europe/Berlin",
  Next: "2026-12-22T02:00:00.000Z",
  Runs: [
    {
      Due: "2026-12-18T02:00:00.000Z",
      State: "missed",
      Until: "2026-12-19T02:00:00.000Z",
      Count: 2,
      Err: "no manager was there to start it",
    },
    {
      Due: "2026-12-20T02:00:00.000Z",
      State: "failed",
      StartedAt: "2026-12-20T02:00:00.040Z",
      EndedAt: "2026-12-20T02:01:30.000Z",
      Err: "task: non-zero exit (1)",
    },
    {
      Due: "2026-12-21T02:00:00.000Z",
      State: "complete",
      StartedAt: "2026-12-21T02:00:00.040Z",
      EndedAt: "2026-12-21T02:05:00.000Z",
    },
  ],
};

const service = (name: string, more: object) =>
  ({ ID: `${name}-id`, Spec: { Name: name }, ...more }) as unknown as ApiService;

Deno.test("the list of schedules has the last and the next run, without other services", () => {
  const services = [service("web", {}), service("backup", { Schedule: SCHEDULE })];
  assert.equal(
    plainText(renderSchedules(services, NOW, {})),
    [
      "NAME      SCHEDULE    TIME ZONE       NEXT RUN     LAST RUN       RESULT",
      "backup    0 3 * * *   Europe/Berlin   in 2 hours   22 hours ago   complete",
      "",
    ].join("\n"),
  );
});

Deno.test("the runs of a service are listed in the schedule's time zone, newest first, with their errors", () => {
  assert.equal(
    renderRuns("backup", SCHEDULE, NOW).map(plainText).join(""),
    [
      "Runs of backup (0 3 * * *, Europe/Berlin). Next: 2026-12-22 03:00:00, in 2 hours",
      "DUE                   STARTED               ENDED                 RESULT",
      "2026-12-21 03:00:00   2026-12-21 03:00:00   2026-12-21 03:05:00   complete",
      "2026-12-20 03:00:00   2026-12-20 03:00:00   2026-12-20 03:01:30   failed: non-zero exit (1)",
      "2026-12-18 03:00:00                                               2 runs missed: no manager was there to start it",
      "",
    ].join("\n"),
  );
});

Deno.test("commands wait for a requested run, but not for a job that is not due", () => {
  const job = (JobStatus: object, Runs: readonly object[]) => ({
    service: service("job", {
      Spec: { Name: "job", Mode: { ReplicatedJob: { TotalCompletions: 1 } } },
      JobStatus,
      Schedule: { ...SCHEDULE, Runs },
    }),
    tasks: [],
    activeNodes: new Set(["n1"]),
  });
  const outcome = (seen: ReturnType<typeof job>) =>
    stepProgress(INITIAL_PROGRESS, seen, NOW).outcome?.kind;
  const at = "2026-12-21T20:00:00.000Z";
  assert.equal(outcome(job({ JobIteration: {}, LastExecution: at }, [])), "converged");
  const asked = { JobIteration: { Index: 4 }, LastExecution: at };
  assert.equal(outcome(job(asked, SCHEDULE.Runs)), undefined);
  assert.equal(outcome(job(asked, [{ StartedAt: at, State: "running" }])), undefined);
  assert.equal(outcome(job(asked, [{ StartedAt: at, State: "complete" }])), "converged");
});
