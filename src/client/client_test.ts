import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { connect } from "./client.ts";

Deno.test("a broken connection is reported without the runtime's own prefixes", async () => {
  const cause = new Error(
    "error sending request for url (http://127.0.0.1/info): client error (SendRequest): closed",
  );
  const fetch = () => Promise.reject(new TypeError("fetch failed", { cause }));
  await assert.rejects(connect("tcp://agent:1", "none", undefined, fetch).request("GET", "/info"), {
    message: "the connection to the agent at tcp://agent:1 failed: closed",
  });
});

Deno.test("an abort ends a stream of which the caller keeps only the body", async () => {
  await using agent = new FakeAgent(() =>
    new Response(new ReadableStream({ start: (out) => out.enqueue(new Uint8Array(1)) }))
  );
  const client = connect(agent.host);
  const controller = new AbortController();
  const open = async () =>
    (await client.request("GET", "/events", { signal: controller.signal })).body!;
  const reader = (await open()).getReader();
  await reader.read();
  const next = reader.read().then(() => "ended", () => "aborted");
  setFlagsFromString("--expose-gc");
  await setImmediate();
  runInNewContext("gc")();
  controller.abort();
  const result = await Promise.race([next, setImmediate("still open")]);
  await reader.cancel().catch(() => {});
  client.close();
  assert.equal(result, "aborted");
});

Deno.test("an agent that lacks one of fleet's routes needs an upgrade", async () => {
  await using agent = new FakeAgent(({ path }) =>
    path === "/fleet/volumes/db"
      ? Response.json({ message: "no volume db" }, { status: 404 })
      : undefined
  );
  const client = connect(agent.host);
  await assert.rejects(client.post("/fleet/repository/check"), {
    status: 404,
    message: /no route POST \/fleet\/repository\/check: .* fleet upgrade --all$/,
  });
  await assert.rejects(client.get("/fleet/volumes/db"), { message: "no volume db" });
  client.close();
});
