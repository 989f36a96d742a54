import assert from "node:assert/strict";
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
