import assert from "node:assert/strict";
import { allowedRequest, decodeExchange } from "./exchange.ts";

Deno.test("only the fields of an exchange are passed on to a node", () => {
  const head = { method: "GET", headers: [["accept", "*/*"]] };
  const whole = { taskId: "t", nodeId: "n", path: "json", ...head, id: "x", received: 1 };
  const more = { type: "assignments", requestId: "r", assignments: {} };
  assert.deepEqual(decodeExchange({ ...whole, ...more }), whole);
  assert.deepEqual(decodeExchange({ taskId: "t", path: "json" }), { taskId: "t", path: "json" });
  for (
    const wrong of [
      undefined,
      { taskId: "t" },
      { ...whole, path: 1 },
      { ...whole, headers: "accept" },
      { ...whole, headers: [["accept"]] },
      { ...whole, headers: [["accept", 1]] },
    ]
  ) {
    assert.throws(() => decodeExchange(wrong), { kind: "invalid" }, JSON.stringify(wrong));
  }
});

Deno.test("commands are only accepted by their full id", () => {
  const exec = "0a".repeat(32);
  assert.deepEqual(allowedRequest({ method: "POST", path: `exec/${exec}/start` }), { exec });
  for (const id of [exec.slice(1), `${exec}0`, exec.toUpperCase(), "", "<id>"]) {
    assert.equal(allowedRequest({ method: "POST", path: `exec/${id}/start` }), undefined, id);
  }
});
