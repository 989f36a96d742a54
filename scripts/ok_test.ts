import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "./run.ts";
import { chosenTestsJob, plainTests } from "./testing/plain_jobs.ts";

Deno.test("ok refuses a word that begins no job's name", async () => {
  const ok = fromRoot("scripts/ok.ts");
  const { code, stderr } = await capture([Deno.execPath(), "run", "-A", ok, "chnaged"]);
  assert.equal(code, 1);
  assert.match(stderr, /ok does not take chnaged/);
});

Deno.test("the checkout's own folder has all unit tests", () => {
  assert.deepEqual(chosenTestsJob([fromRoot("")]).files, plainTests());
});
