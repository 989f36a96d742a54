/**
 *     deno task ok                      format, lint, types, and all tests that need no engine
 *     deno task ok types                the jobs whose names begin with this word
 *     deno task ok changed [REVISION]   the checks that the changed files can affect
 *     deno task unit [PATH…]            the unit tests, or those of these files and folders;
 *                                       with `--filter TEXT`, those that have it in their names
 */
import { parseArgs } from "node:util";
import { messageOf } from "../src/base/errors.ts";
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
    finish(await runJobs([chosenTestsJob(more, filter)]));
  }
  if (filter !== undefined || more.length > (word === "changed" ? 1 : 0)) {
    throw new Error(`ok does not take ${Deno.args.join(" ")}: scripts/ok.ts lists its arguments`);
  }
  if (word === "changed") {
    const { jobs, before, after } = await changedPlan(more[0]);
    console.log(before);
    const results = await runJobs(jobs);
    console.log(`\n${after}`);
    finish(results);
  }
  finish(await runJobs(okJobs().filter(({ name }) => name.startsWith(word))));
} catch (error) {
  console.error(messageOf(error));
  Deno.exit(1);
}
