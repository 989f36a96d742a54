import assert from "node:assert/strict";
import { rollbackTarget } from "./rollback_target.ts";

const WEB_FAILS = [{ Name: "web", Changed: true, State: "failed" }];
const UNTOUCHED_FAILS = [
  { Name: "web", Changed: true, State: "ready" },
  { Name: "admin", Changed: false, State: "failed" },
];

/** Version 1 has worked, and 2 and 3 have failed with these services. */
function targetAfter(Services: object[], isFailing?: boolean): number | undefined {
  const history = [3, 2, 1].map((number) => ({
    version: { Number: number, File: `version ${number}` },
    deployment: number > 1 ? { Result: "failed", Services } : { Result: "converged", Services: [] },
  }));
  return rollbackTarget(history as never, isFailing)?.version.Number;
}

Deno.test("a rollback skips the versions whose own changes have failed", () => {
  assert.equal(targetAfter(WEB_FAILS), 1);
});

Deno.test("a service that fails through several deployments untouched makes it skip none", () => {
  assert.equal(targetAfter(UNTOUCHED_FAILS), 2);
  assert.equal(targetAfter(UNTOUCHED_FAILS, true), 2);
});
