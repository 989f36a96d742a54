/**
 *     deno task ok                      format, lint, types, and all tests that need no engine
 *     deno task ok types                the jobs whose names begin with this word
 *     deno task ok changed [REVISION]   the checks that the changed files can affect
 *     deno task ok unit [PATH…]         the unit tests, or those of these files and folders;
 *                                       with `--filter TEXT`, those that have it in their names
 */
import { parseArgs } from "node:util";
import { messageOf } from "@/src/base/errors.ts";
import { changedPlan } from "./testing/changed_jobs.ts";
import { chosenTestsJob, okJobs } from "./testing/plain_jobs.ts";
import { finish, runJobs } from "./testing/session.ts";

try {
  const { values: { filter }, positionals: [word = "", ...more] } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: { filter: { type: "string" } },
  });
  if (word === "unit" && (more.length > 0 || filter !== undefined)) {
    const results = await runJobs([chosenTestsJob(more, filter)]);
    const isEmpty = results.every(({ passed, failed, skipped }) =>
      passed + failed + skipped.length === 0
    );
    if (filter !== undefined && isEmpty) {
      throw new Error(`no test has "${filter}" in its name: correct --filter, or omit it`);
    }
    finish(results);
  }
  const jobs = okJobs().filter(({ name }) => name.startsWith(word));
  const isKnown = word === "changed" ? more.length <= 1 : more.length === 0 && jobs.length > 0;
  if (filter !== undefined || !isKnown) {
    throw new Error(`ok does not take ${Deno.args.join(" ")}: scripts/ok.ts lists its arguments`);
  }
  if (word === "changed") {
    const plan = await changedPlan(more[0]);
    console.log(plan.before);
    const results = await runJobs(plan.jobs);
    console.log(`\n${plan.after}`);
    finish(results);
  }
  finish(await runJobs(jobs));
} catch (error) {
  console.error(messageOf(error));
  Deno.exit(1);
}
