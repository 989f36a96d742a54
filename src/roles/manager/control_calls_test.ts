import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { performAsUser } from "./control_calls.ts";

Deno.test("the audit log names changes that a person has no right to", async () => {
  const context = controlContext();
  await performAsUser((run) => Promise.resolve(run(context)), {
    method: "access.refuse",
    args: {
      method: "service.create",
      about: { spec: { Name: "bank_web" } },
      refusal: "bob may only change the stacks shop",
    },
    asker: { actor: "bob (token ci)", via: "m1" },
  });
  const entries = [...context.tx.all("audit")]
    .map(({ Actor, Action, ObjectType, ObjectName, Refusal }) => [
      Actor,
      Action,
      ObjectType,
      ObjectName,
      Refusal,
    ]);
  assert.deepEqual(entries, [[
    "bob (token ci)",
    "service.create",
    "service",
    "bank_web",
    "bob may only change the stacks shop",
  ]]);
});
