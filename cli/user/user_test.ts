import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

Deno.test("an empty file is refused as a password, because the account would have none", async () => {
  await using agent = new FakeAgent(() => ({}));
  for (const text of ["", "\nsecond line\n"]) {
    for (const path of ["/empty", "-"]) {
      const { code, err } = await runFleet(["user", "add", "--password-file", path, "ann"], {
        host: agent.host,
        files: { "/empty": text },
        stdin: text,
      });
      assert.deepEqual([code, err], [
        2,
        `error: --password-file: the first line of ${path} is empty\n`,
      ]);
    }
  }
  assert.deepEqual(agent.writes, []);
});

Deno.test("user add says what the account can read", async () => {
  const policy = { ViewerEnv: "values" };
  await using agent = new FakeAgent(({ path }) =>
    path === "/fleet/policy" ? policy : { Version: "0.7.0", Password: "x" }
  );
  const add = (words: string) => runFleet(`user add ${words}`.split(" "), { host: agent.host });
  const { out, err } = await add("ann");
  assert.equal(out, "ann\nPassword: x\n");
  assert.equal(
    err,
    "ann can read the logs and the environment of every app, with the passwords in them.\n" +
      "To hide other apps: fleet user set --stack APP --hide-others ann\n",
  );
  policy.ViewerEnv = "names";
  assert.equal(
    (await add("--stack blog --hide-others tom")).err,
    "tom can read the logs and the settings of blog, and sees no other app.\n",
  );
});

Deno.test("a manager of 0.6.0, which would ignore --hide-others, gets no such request", async () => {
  await using agent = new FakeAgent(() => ({ Version: "0.6.0" }));
  for (const verb of ["add", "set"]) {
    const words = `user ${verb} --role deployer --stack blog --hide-others tom`.split(" ");
    assert.match((await runFleet(words, { host: agent.host })).err, /too old for accounts/);
  }
  assert.deepEqual(agent.writes, []);
});
