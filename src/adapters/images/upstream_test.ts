import assert from "node:assert/strict";
import { Upstream } from "./upstream.ts";

const { signal } = new AbortController();

Deno.test("a registry gets the login in UTF-8", async () => {
  const expected = "Basic " + new TextEncoder().encode("ann:größer€").toBase64();
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ headers }) =>
      headers.get("authorization") === expected
        ? new Response("{}")
        : new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="r"' } }),
  );
  const registry = `127.0.0.1:${server.addr.port}`;
  const login = { username: "ann", password: "größer€" };
  const { bytes } = await new Upstream().manifest(
    { registry, name: "app", login, isInsecure: true },
    `sha256:${"a".repeat(64)}`,
    signal,
  );
  assert.equal(new TextDecoder().decode(bytes), "{}");
});

Deno.test("a login is not used again after a logout", async () => {
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ headers }) =>
      headers.has("authorization")
        ? new Response("{}")
        : new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="r"' } }),
  );
  const upstream = new Upstream();
  const repository = { registry: `127.0.0.1:${server.addr.port}`, name: "app", isInsecure: true };
  const digest = `sha256:${"a".repeat(64)}`;
  const login = { username: "ann", password: "secret" };
  await upstream.manifest({ ...repository, login }, digest, signal);
  await assert.rejects(upstream.manifest(repository, digest, signal), /wants a login/);
});
