import assert from "node:assert/strict";
import { FleetError } from "../errors.ts";
import { resultLines, resultOf } from "./result_lines.ts";

Deno.test("a failure arrives with its kind, its sentence and its facts", async () => {
  const facts = { lockHolder: "h1" };
  const answer = resultLines(() => Promise.reject(new FleetError("conflict", "no", { facts })));
  await assert.rejects(resultOf(answer), { kind: "conflict", message: "no", facts });
});

Deno.test("the failure of an older node has no facts", async () => {
  const { body } = new Response('{"Problem":"no","Kind":"conflict"}\n');
  await assert.rejects(resultOf({ body: body! }), {
    kind: "conflict",
    message: "no",
    facts: undefined,
  });
});
