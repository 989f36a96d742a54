import assert from "node:assert/strict";
import type { UserChange } from "@/src/features/accounts/model/user.ts";
import { changedRights } from "./changed_rights.ts";

Deno.test("the form of an account sends only the changed fields", () => {
  const user = { Role: "deployer", Stacks: ["shop"], Disabled: false } as const;
  const sent = (edit: UserChange) => changedRights(user, { ...user, SignOn: "", ...edit });
  assert.deepEqual(sent({}), {});
  for (const edit of [{ Stacks: ["blog"] }, { SignOn: "ann@example.com" }, { Disabled: true }]) {
    assert.deepEqual(sent(edit), edit);
  }
  const forAll = { ...user, Stacks: [], SignOn: "" };
  const lifted = changedRights({ ...user, HideOthers: true }, forAll);
  assert.deepEqual(lifted, { Stacks: [], HideOthers: false });
  assert.deepEqual(sent({ Role: "maintainer" }), { Role: "maintainer", Stacks: ["shop"] });
});
