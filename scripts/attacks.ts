/** Tests every attack listed in THREATS.md by running each test file that the document names. */
import { compile } from "./compile.ts";
import { setup } from "./setup.ts";
import { attackFiles, usesRealComponents } from "./testing/files.ts";
import { testJob } from "./testing/job.ts";
import { nameOf, realJob } from "./testing/real_jobs.ts";
import { finish, runJobs } from "./testing/session.ts";

/** How long each fuzzer runs. `deno task test` gives each a few seconds. */
const env = { FLEET_FUZZ_SECONDS: "60" };

const files = attackFiles();
const jobs = [
  testJob("attacks on single parts", files.filter((file) => !usesRealComponents(file))),
  ...files.filter(usesRealComponents).map((file) => realJob(nameOf(file))),
];
await setup("tests");
await compile();
finish(await runJobs(jobs.map((job) => ({ ...job, env }))));
