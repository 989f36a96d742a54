import { ok, strictEqual } from "node:assert/strict";
import { hasInEnvironment } from "./process.ts";

const LOOKS = 2_000;
/** A few reads may fail, because a busy machine can interrupt the test at the wrong moment. */
const MOST_MISSED = LOOKS / 20;

Deno.test("a process's environment can be read while it starts other programs", async () => {
  // The shell re-executes itself in a loop. If `hasInEnvironment` did not retry, one read in five
  // would find an empty or incomplete environment.
  const script = 'exec sh -c "$0" "$0"';
  const child = new Deno.Command("sh", {
    args: ["-c", script, script],
    env: { FLEET_TEST_ROLE: "agent" },
    stdin: "null",
  }).spawn();
  try {
    let missed = 0;
    for (let i = 0; i < LOOKS; i++) {
      if (!hasInEnvironment(child.pid, "FLEET_TEST_ROLE=agent")) missed++;
    }
    ok(missed <= MOST_MISSED, `${missed} of ${LOOKS}`);
    strictEqual(hasInEnvironment(Deno.pid, "FLEET_TEST_ROLE=agent"), false);
  } finally {
    child.kill("SIGKILL");
    await child.status;
  }
});
