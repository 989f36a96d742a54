import assert from "node:assert/strict";
import { runCli } from "./main.ts";
import { FakeAgent } from "./testing/fake_agent.ts";
import { FakeEnvironment } from "./testing/fake_environment.ts";

async function errorsBeside(info: { Version: string; BuildKind: string }): Promise<string> {
  await using agent = new FakeAgent(({ path }) => path === "/fleet/info" ? info : []);
  const env = new FakeEnvironment({ variables: { FLEET_HOST: agent.host } });
  Object.assign(env, { build: { ...env.build, version: "0.7.0", buildKind: "npm" } });
  assert.equal(await runCli(["secret", "ls"], env), 0);
  return env.err.text;
}

Deno.test("after an upgrade with npm, a command says how to restart the old agent", async () => {
  assert.match(
    await errorsBeside({ Version: "0.6.0", BuildKind: "npm" }),
    /still is 0\.6\.0\.\n.*kill \$\(cat \/var\/lib\/fleet\/lock\)\n.*fleet init/,
  );
  assert.equal(await errorsBeside({ Version: "0.7.0", BuildKind: "npm" }), "");
  assert.equal(await errorsBeside({ Version: "0.6.0", BuildKind: "self-extracting" }), "");
});
