import assert from "node:assert/strict";
import { OPEN_ID_CLIENT, type OpenIdServer, openIdServer } from "@/tests/support/open_id_server.ts";
import { OpenIdProvider } from "./open_id.adapters.ts";

const BACK = "http://127.0.0.1:2380/";

const settings = ({ issuer }: OpenIdServer, secret = OPEN_ID_CLIENT.secret) => ({
  Name: "Example",
  Issuer: `${issuer}/`,
  ClientID: OPEN_ID_CLIENT.id,
  ClientSecret: secret,
});

/** Logs in and returns the claims. `change` can edit the query that the provider sends back. */
async function logIn(server: OpenIdServer, secret?: string, change = (query: string) => query) {
  const provider = new OpenIdProvider();
  const signOn = settings(server, secret);
  const { url, state, begun } = await provider.begin(signOn, BACK);
  const response = await fetch(url, { redirect: "manual" });
  await response.body?.cancel();
  const query = change(new URL(response.headers.get("location")!).search);
  return await provider.finish(signOn, { redirectUri: BACK, state, begun, query });
}

Deno.test("a person logs in at the provider, which confirms who it is", async () => {
  await using server = await openIdServer();
  server.claims = { sub: "17", email: "ann@example.com", groups: ["ops"] };
  const { sub, email, groups } = await logIn(server);
  assert.deepEqual({ sub, email, groups }, server.claims);
});

Deno.test("changed claims, foreign keys, old nonces, states and secrets are refused", async () => {
  await using server = await openIdServer();
  for (const forge of ["claims", "key", "nonce", "person"] as const) {
    server.forge = forge;
    await assert.rejects(logIn(server), /Example did not confirm the login/, forge);
  }
  server.forge = "";
  await assert.rejects(logIn(server, "wrong"), /refuses the client id or secret/);
  const otherState = (query: string) => query.replace(/state=[^&]*/, "state=other");
  await assert.rejects(logIn(server, undefined, otherState), /state/);
  await assert.rejects(
    logIn(server, undefined, () => "?error=access_denied&error_description=not+you&state=x"),
    /did not confirm/,
  );
});

Deno.test("an address without a provider is named", async () => {
  await using server = await openIdServer();
  const signOn = { ...settings(server), Issuer: `${server.issuer}/elsewhere` };
  await assert.rejects(new OpenIdProvider().begin(signOn, BACK), /does not answer as an OpenID/);
});
