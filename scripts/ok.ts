/**
 * Runs the checks that every commit must pass: format, lint, types, and all tests that need no
 * engine. With an argument, such as `types`, runs only the jobs whose names begin with it.
 */
import { okJobs } from "./testing/plain_jobs.ts";
import { finish, runJobs } from "./testing/session.ts";

const [word = ""] = Deno.args;
finish(await runJobs(okJobs().filter(({ name }) => name.startsWith(word))));
