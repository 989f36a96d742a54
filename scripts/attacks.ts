/** Tests every attack listed in THREATS.md by running each test file that the document names. */
import { compile } from "./compile.ts";
import { fromRoot } from "./run.ts";
import { setup } from "./setup.ts";
import { close, runSteps } from "./steps.ts";
import type { Step } from "./steps.ts";

/** How many seconds the fuzz test sends malformed frames. `deno task test` uses 5. */
const FUZZ_SECONDS = "60";

const page = await Deno.readTextFile(fromRoot("THREATS.md"));
const files = [...new Set([...page.matchAll(/`([\w/]+_test\.ts)`/g)].map(([, file]) => file!))];
const onEngines = files.filter((file) => /^tests\/(lab|browser)\//.test(file));
const step = (name: string, tested: readonly string[]): Step => ({
  name,
  args: [
    ...["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"],
    ...tested,
  ],
  deadlineSeconds: 600,
  tests: true,
  live: true,
});
await setup("tests");
await compile();
close(
  await runSteps([
    step("attacks on single parts", files.filter((file) => !onEngines.includes(file))),
    ...onEngines.map((file) => step(file, [file])),
  ], { FLEET_FUZZ_SECONDS: FUZZ_SECONDS }),
);
