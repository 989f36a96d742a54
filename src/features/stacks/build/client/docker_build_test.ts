import assert from "node:assert/strict";
import { FakeEnvironment } from "@/cli/testing/fake_environment.ts";
import type { BuildContext } from "./build_context.ts";
import { runDocker } from "./docker_build.ts";

Deno.test("without a terminal, a build prints no value of its arguments", async () => {
  const printed = async (isTTY: boolean) => {
    const env = new FakeEnvironment({ isTTY });
    env.runProgram = (_command, _args, { output }) => {
      for (const piece of ["RUN login hun", "ter2\n", "done with hunter2"]) output?.(piece);
      return Promise.resolve(0);
    };
    const build = { context: ".", args: { TOKEN: null } };
    const job = { build, file: { secrets: {} }, lookup: () => "hunter2", flags: {}, tags: [] };
    await runDocker({ env } as unknown as BuildContext, job as never, {});
    return env.err.text;
  };
  assert.equal(await printed(false), "RUN login …\ndone with …");
  assert.match(await printed(true), /login hunter2/);
});
