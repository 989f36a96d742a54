/** Tests what ends with a change of an account, and what the audit log says about it. */
import assert from "node:assert/strict";
import { clientOfToken } from "@/src/api/access/identify.ts";
import { excessEntries, type ShownAudit } from "@/src/model/cluster/audit.ts";
import { codeAt } from "@/src/features/accounts/handlers/codes.ts";
import { PASSWORD, SAME, world } from "./log_in_world.ts";

async function loggedIn() {
  const made = await world();
  const login = await made.one.open({ name: "ann", password: PASSWORD });
  const headers = { ...SAME, ...login.headers, "content-type": "application/json" };
  const post = (path: string, body: object) =>
    made.one.ask(`/api/fleet/account/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
  const newToken = async (Name: string): Promise<string> =>
    (await made.root("POST", "/fleet/users/ann/tokens", { Name, TTL: 3.6e15 })).Token;
  const works = (token: string) => clientOfToken(made.backend, token).then(() => true, () => false);
  const log = async (): Promise<ShownAudit[]> => (await made.root("GET", "/fleet/audit")).reverse();
  return { ...made, post, newToken, works, log };
}

Deno.test("an administrator's reset ends the tokens, and a person's own change keeps them", async () => {
  const { root, post, newToken, works } = await loggedIn();
  const first = await newToken("ci");
  assert.equal((await post("password", { Old: PASSWORD, New: PASSWORD })).status, 204);
  const Secret = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ";
  const Code = await codeAt(Secret, Date.now());
  assert.equal((await post("factor", { Password: PASSWORD, Secret, Code })).status, 201);
  assert.equal(await works(first), true);
  await root("DELETE", "/fleet/users/ann/factor");
  assert.equal(await works(first), false);
  const second = await newToken("ci");
  assert.equal(await works(second), true);
  await root("POST", "/fleet/users/ann/password", {});
  assert.equal(await works(second), false);
});

Deno.test("the audit log says what has changed in an account", async () => {
  const { root, newToken, log } = await loggedIn();
  await root("POST", "/fleet/users/ann/update", { Role: "deployer", Stacks: ["shop", "blog"] });
  await root("POST", "/fleet/users/ann/update", { Disabled: true });
  await newToken("ci");
  await root("POST", "/fleet/users/ann/password", {});
  await root("DELETE", "/fleet/users/ann");
  assert.deepEqual((await log()).map(({ Action, Changes }) => `${Action}: ${Changes}`), [
    "user.create: role viewer",
    "user.log-in: from 192.0.2.1",
    "user.update: role viewer -> deployer, stacks all -> shop blog",
    "user.update: disabled",
    "user.create-token: token ci created",
    "user.set-password: new password, token ci ended",
    "user.remove: role deployer, stacks shop blog",
  ]);
});

Deno.test("the audit log lists wrong passwords, without the text that was typed", async () => {
  const { one, post, log } = await loggedIn();
  await one.open({ name: "ann", password: "guessed words" });
  await one.open({ name: PASSWORD, password: "ann" });
  await post("password", { Old: "guessed words", New: PASSWORD });
  const refused = (await log()).filter(({ Result }) => Result !== "done");
  assert.deepEqual(refused.map(({ Object, Result }) => [Object.Name, Result]), [
    ["ann", "a wrong password from 192.0.2.1"],
    ["", "an unknown name from 192.0.2.1"],
    ["ann", "a wrong password in a request to change the password"],
  ]);
  assert.doesNotMatch(JSON.stringify(await log()), /words/);
});

Deno.test("a flood of refusals pushes no change out of the audit log", () => {
  const entries = (from: number, length: number, Refusal?: string) =>
    Array.from(
      { length },
      (_, i) => ({ ID: `e${from + i}`, Version: { Index: from + i }, Refusal }),
    );
  const dropped = (all: unknown[]) => excessEntries(all as never).map(({ ID }) => ID);
  const changes = entries(0, 1_500);
  assert.deepEqual(dropped([...changes, ...entries(1_500, 502, "wrong")]), ["e1500", "e1501"]);
  assert.deepEqual(dropped([...changes, ...entries(1_500, 502)]), ["e0", "e1"]);
});
