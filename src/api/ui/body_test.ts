import assert from "node:assert/strict";
import { personsBody } from "./body.ts";

Deno.test("a body that announces too many bytes is refused, and none of it is kept", async () => {
  const request = new Request("http://fleet/", {
    method: "POST",
    headers: { "content-length": "11" },
    body: "short",
  });
  await assert.rejects(personsBody(request, 10), /the request is longer than 10 bytes/);
});
