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
  await using agent = new FakeAgent(() => ({ Password: "x" }));
  const add = (words: string) => runFleet(`user add ${words}`.split(" "), { host: agent.host });
  const { out, err } = await add("ann");
  assert.equal(out, "ann\nPassword: x\n");
  assert.equal(
    err,
    "ann can read the logs, but no variables, of every app.\n" +
      "To hide other apps: fleet user set --stack APP ann\n",
  );
  assert.equal(
    (await add("--role deployer --stack blog tom")).err,
    "tom can read the logs, files and variables of blog, and sees no other app.\n",
  );
});

Deno.test("--hide-others=false says that a deployer still sees no other app", async () => {
  await using agent = new FakeAgent(() => [{ Name: "tom", Role: "deployer", Stacks: ["blog"] }]);
  const words = ["user", "set", "--hide-others=false", "tom"];
  assert.match((await runFleet(words, { host: agent.host })).err, /of blog, and sees no other app/);
});
