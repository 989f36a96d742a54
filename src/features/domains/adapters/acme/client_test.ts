import assert from "node:assert/strict";
import { register, setContact } from "./client.ts";

const decoded = (text: string) =>
  JSON.parse(new TextDecoder().decode(Uint8Array.fromBase64(text, { alphabet: "base64url" })));

Deno.test("the mail address of an account is replaced and removed", async () => {
  let contact: unknown;
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    const { origin, pathname } = new URL(request.url);
    const [newNonce, newAccount, newOrder, location] = ["nonce", "register", "order", "account"]
      .map((path) => `${origin}/${path}`);
    if (pathname === "/directory") return Response.json({ newNonce, newAccount, newOrder });
    if (request.method === "POST") {
      const signed = await request.json();
      const isOwn = request.url === location && decoded(signed.protected).kid === location;
      if (request.url !== newAccount && !isOwn) return new Response(null, { status: 403 });
      contact = decoded(signed.payload).contact ?? contact;
    }
    return new Response(null, { headers: { "replay-nonce": "n", location: location! } });
  });
  try {
    const authority = { directory: `http://127.0.0.1:${server.addr.port}/directory` };
    const { signal } = new AbortController();
    const account = await register(authority, "ann@example.com", signal);
    assert.deepEqual(contact, ["mailto:ann@example.com"]);
    await setContact(authority, account, "bob@example.com", signal);
    assert.deepEqual(contact, ["mailto:bob@example.com"]);
    await setContact(authority, account, undefined, signal);
    assert.deepEqual(contact, []);
  } finally {
    await server.shutdown();
  }
});

Deno.test("requests name fleet, and a refused nonce gives its Retry-After", async () => {
  const agents: unknown[] = [];
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const { url, method, headers } = request;
    agents.push(headers.get("user-agent"));
    return method === "GET"
      ? Response.json({ newNonce: url, newAccount: url, newOrder: url })
      : new Response(null, { status: 503, headers: { "retry-after": "90" } });
  });
  const authority = { directory: `http://127.0.0.1:${server.addr.port}/`, userAgent: "fleet/9" };
  const { signal } = new AbortController();
  await assert.rejects(register(authority, undefined, signal), { retryMs: 90_000 });
  assert.deepEqual(agents, ["fleet/9", "fleet/9"]);
});
