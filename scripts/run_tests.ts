/**
 *     deno task test            the checks of `deno task ok`, short simulations, the main job
 *     deno task test AREA…      areas on real components, such as `volumes` or `volumes/leases`
 *     deno task test rest       what CI runs after the first line; it takes areas too
 *     deno task test release    what CI does not run; it skips the jobs that have passed on this
 *                               commit, and takes areas too
 *     deno task test all        everything
 *
 * `--lanes N` runs N jobs at a time. `--record` stores the jobs' durations for later runs.
 */
import { parseArgs } from "node:util";
import { messageOf } from "@/src/base/errors.ts";
import { fromRoot } from "./run.ts";
import { recordDurations } from "./testing/durations.ts";
import { skip } from "./testing/job.ts";
import { Passes } from "./testing/passes.ts";
import { prepare } from "./testing/prepare.ts";
import { isReal, select } from "./testing/selection.ts";
import { finish, runJobs } from "./testing/session.ts";

try {
  const { values, positionals } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: { lanes: { type: "string" }, record: { type: "boolean" } },
  });
  if (values.lanes !== undefined && !/^[1-9]$/.test(values.lanes)) {
    throw new Error(`--lanes takes a number from 1 to 9, not ${values.lanes}`);
  }
  const selected = select(positionals);
  const passes = await Passes.of(fromRoot(""));
  const earlier = positionals.includes("release")
    ? selected.flatMap((job) => passes.earlier(job) ?? [])
    : [];
  for (const { job } of earlier) console.log(`ok     ${job.name} (has passed on this commit)`);
  const jobs = selected.filter((job) => !earlier.some((result) => result.job === job));
  const obstacle = await prepare(jobs.filter(isReal));
  const skipped = obstacle ? jobs.filter(isReal).map((job) => skip(job, obstacle)) : [];
  const results = await runJobs(obstacle ? jobs.filter((job) => !isReal(job)) : jobs, {
    lanes: values.lanes === undefined ? undefined : Number(values.lanes),
    onResult: (result) => passes.note(result),
  });
  if (values.record) recordDurations(results);
  finish([...earlier, ...results, ...skipped]);
} catch (error) {
  console.error(messageOf(error));
  Deno.exit(1);
}
