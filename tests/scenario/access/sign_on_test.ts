/** Tests which account a user gets after a login at the single sign-on provider. */
import assert from "node:assert/strict";
import { type SignOnProvider, SignOns } from "@/src/features/accounts/handlers/sign_on_page.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { api } from "../cluster_api.ts";

const SIGNAL = new AbortController().signal;

async function world() {
  const clock = new ManualClock();
  const { backend, store, app } = api();
  let claims: Readonly<Record<string, unknown>> = {};
  let logins = 0;
  const provider: SignOnProvider<number> = {
    begin: () => Promise.resolve({ url: "https://id", state: `s${++logins}`, begun: logins }),
    finish: () => Promise.resolve(claims),
  };
  const signOns = new SignOns(backend, clock, provider);
  const post = async (path: string, body: unknown) => {
    const headers = { "content-type": "application/json" };
    const init = { method: "POST", headers, body: JSON.stringify(body) };
    const response = await app(new Request(`http://fleet${path}`, init));
    assert.ok(response.ok, await response.text());
  };
  const set = (Rules: readonly unknown[], Issuer = "https://id.example.com") =>
    post("/fleet/sign-on", {
      Name: "Example",
      Issuer,
      ClientID: "fleet",
      Claim: "groups",
      Rules,
    });
  await set([
    { Value: "ops", Role: "administrator" },
    { Value: "web", Role: "deployer", Stacks: ["shop-*"] },
  ]);
  const logIn = async (who: typeof claims) => {
    claims = who;
    const { state } = await signOns.begin("https://h1:2380/");
    return (await signOns.finish(`?code=x&state=${state}`, SIGNAL)).Spec;
  };
  return { clock, signOns, post, set, logIn, store, backend };
}

Deno.test("an account is found by its subject, or by an address that the provider confirms", async () => {
  const { logIn, post } = await world();
  await post("/fleet/users", { Name: "ann", SignOn: "Ann@example.com", Password: "" });
  await post("/fleet/users", { Name: "bob", SignOn: "42", Password: "" });
  const email = "ann@example.com";
  assert.equal((await logIn({ sub: "1", email, email_verified: true })).Name, "ann");
  assert.equal((await logIn({ sub: "1", email, email_verified: "true" })).Name, "ann");
  assert.equal((await logIn({ sub: "42" })).Name, "bob");
  for (
    const claims of [{ email }, { email, email_verified: false }, { preferred_username: "ann" }]
  ) {
    await assert.rejects(logIn({ sub: "2", ...claims }), /has no account here/);
  }
  // A sign-on rule would create an account for this login, but the name is taken. The login must
  // not take over the existing account.
  await post("/fleet/users", { Name: "eve@example.com" });
  const clash = { sub: "3", email: "eve@example.com", email_verified: true, groups: ["ops"] };
  await assert.rejects(logIn(clash), /user eve@example.com already exists/);
});

Deno.test("people cannot choose the name of an account that a rule creates", async () => {
  const { logIn } = await world();
  const groups = ["ops"];
  // Users can choose any name at the provider, so fleet must not copy that name unchanged into the
  // account name. Otherwise, a user could create the account `deploy-bot`, whose role would then
  // apply to the client certificate CN=deploy-bot.
  const name = async (claims: Readonly<Record<string, unknown>>) =>
    (await logIn({ groups, ...claims })).Name;
  assert.equal(
    await name({ sub: "1", preferred_username: "deploy-bot" }),
    "deploy-bot@id.example.com",
  );
  assert.equal(await name({ sub: "auth0|2", email: "x@y.z" }), "auth0-2@id.example.com");
  const ann = { email: "Ann@example.com", email_verified: true, preferred_username: "bot" };
  assert.equal(await name({ sub: "3", ...ann }), "ann@example.com");
  // These email addresses are not valid account names, so `preferred_username` is used instead.
  for (const [sub, email] of [["4", "a/b@example.com"], ["5", `${"x".repeat(60)}@example.com`]]) {
    const claims = { sub, email, email_verified: true, preferred_username: `p${sub}` };
    assert.equal(await name(claims), `p${sub}@id.example.com`);
    assert.equal(await name(claims), `p${sub}@id.example.com`, "at the next login");
  }
});

Deno.test("people of a new provider do not get accounts of people of the previous one", async () => {
  const { logIn, post, set } = await world();
  await post("/fleet/users", { Name: "bob", SignOn: "42", Password: "" });
  assert.equal((await logIn({ sub: "42" })).Name, "bob");
  await set([], "https://other.example.com");
  await assert.rejects(logIn({ sub: "42" }), /has no account here/);
  await post("/fleet/users", { Name: "eve", SignOn: "42", Password: "" });
  assert.equal((await logIn({ sub: "42" })).Name, "eve");
  await set([]);
  assert.equal((await logIn({ sub: "42" })).Name, "bob");
});

Deno.test("rules give roles, which follow the claims at each login", async () => {
  const { logIn, store, post } = await world();
  const olga = (groups: unknown) => logIn({ sub: "7", preferred_username: "olga", groups });
  assert.deepEqual(await olga(["x", "web"]), {
    Name: "olga@id.example.com",
    Role: "deployer",
    Stacks: ["shop-*"],
    SignOn: "7",
  });
  assert.equal((await olga("ops")).Role, "administrator");
  await assert.rejects(olga([]), /Example no longer gives olga@id.example.com a role here/);
  assert.equal(store.byName("user", "olga@id.example.com")?.Spec.Disabled, true);
  // A new role at the provider does not enable the account again; only an administrator can.
  assert.equal((await olga(["web"])).Disabled, true);
  await post("/fleet/users/olga@id.example.com/update", { Disabled: false });
  assert.equal((await olga(["web"])).Disabled, undefined);
});

Deno.test("a login with a new role does not enable an account that is disabled meanwhile", async () => {
  const { logIn, post, backend } = await world();
  const olga = (groups: unknown) => logIn({ sub: "7", preferred_username: "olga", groups });
  const { Name } = await olga(["web"]);
  const { call } = backend;
  backend.call = async (...args) => {
    backend.call = call;
    await post(`/fleet/users/${Name}/update`, { Disabled: true });
    return await call(...args);
  };
  const expected = { Name, Role: "administrator", SignOn: "7", Disabled: true };
  assert.deepEqual(await olga(["ops"]), expected);
});

Deno.test("a login at the provider can be finished once, within ten minutes, and only if it was begun here", async () => {
  const { signOns, clock } = await world();
  const finish = (state: string) => signOns.finish(`?code=x&state=${state}`, SIGNAL);
  const { state } = await signOns.begin("https://h1:2380/");
  await assert.rejects(finish(state), /has no account here/);
  await assert.rejects(finish(state), /took too long, or began elsewhere/);
  const late = await signOns.begin("https://h1:2380/");
  await clock.advance(10 * 60_000);
  await assert.rejects(finish(late.state), /took too long/);
  await assert.rejects(finish("guess"), /took too long/);
});

Deno.test("a refused login gives its reason, and the subject that links the account", async () => {
  const { logIn, post } = await world();
  await post("/fleet/users", { Name: "ann", SignOn: "ann@example.com", Password: "" });
  const ann = { sub: "id|7", email: "ann@example.com" };
  await assert.rejects(
    logIn(ann),
    /Example does not confirm the address ann@example.com .*no claim groups .*--scope groups.*fleet user set --sign-on='id\|7' NAME/,
  );
  await assert.rejects(logIn({ sub: "8", groups: ["x"] }), /no rule matches the claim groups/);
  await post("/fleet/users/ann/update", { SignOn: "id|7" });
  assert.equal((await logIn(ann)).Name, "ann");
  await assert.rejects(logIn({ ...ann, sub: "8" }), /has no account here/);
});

Deno.test("a rule without stacks changes the role of a limited account, and keeps its limit", async () => {
  const { logIn, set } = await world();
  await logIn({ sub: "1", groups: ["web"] });
  await set([{ Value: "web", Role: "viewer" }]);
  const { Role, Stacks } = await logIn({ sub: "1", groups: ["web"] });
  assert.deepEqual([Role, Stacks], ["viewer", ["shop-*"]]);
});
