/**
 *     deno task test            the checks of `deno task ok`, short simulations, the main job
 *     deno task test AREA…      areas on real components, such as `volumes` or `volumes/leases`
 *     deno task test all        everything
 *     deno task test rest       what CI runs after the first line
 *     deno task test long       what CI has no time for
 *
 * `--lanes N` runs N jobs at a time. `--record` stores the jobs' durations for later runs.
 */
import { parseArgs } from "node:util";
import { messageOf } from "../src/base/errors.ts";
import { recordDurations } from "./testing/durations.ts";
import { skip } from "./testing/job.ts";
import type { Job } from "./testing/job.ts";
import { prepare } from "./testing/prepare.ts";
import type { RealJob } from "./testing/real_jobs.ts";
import { select } from "./testing/selection.ts";
import { finish, runJobs } from "./testing/session.ts";

const isReal = (job: Job): job is RealJob => "area" in job;

try {
  const { values, positionals } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: { lanes: { type: "string" }, record: { type: "boolean" } },
  });
  if (values.lanes !== undefined && !/^[1-9]$/.test(values.lanes)) {
    throw new Error(`--lanes takes a number from 1 to 9, not ${values.lanes}`);
  }
  const jobs = select(positionals);
  const obstacle = await prepare(jobs.filter(isReal));
  const skipped = obstacle ? jobs.filter(isReal).map((job) => skip(job, obstacle)) : [];
  const results = await runJobs(
    obstacle ? jobs.filter((job) => !isReal(job)) : jobs,
    values.lanes === undefined ? undefined : Number(values.lanes),
  );
  if (values.record) recordDurations(results);
  finish([...results, ...skipped]);
} catch (error) {
  console.error(messageOf(error));
  Deno.exit(1);
}
