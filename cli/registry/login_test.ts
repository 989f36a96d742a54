import assert from "node:assert/strict";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

async function logIn(status: number, message: string) {
  await using agent = new FakeAgent(() => refusal(status, message));
  const words = ["registry", "login", "-u", "ann", "--password-stdin", "reg.example"];
  const { code, err } = await runFleet(words, { host: agent.host, stdin: "word\n" });
  assert.deepEqual([code, agent.writes.map(({ path }) => path)], [1, ["/auth"]]);
  return err;
}

Deno.test("a login that fails is named, and is not stored", async () => {
  assert.equal(
    await logIn(401, "unauthorized: incorrect username or password"),
    "error: the login ann for reg.example failed, and was not stored; " +
      "unauthorized: incorrect username or password\n",
  );
});
