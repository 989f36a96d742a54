import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { STALL_MS } from "@/src/model/job.ts";
import { JobWatch } from "@/src/roles/manager/job_watch.ts";
import { SharedWatch } from "./shared_watch.ts";

Deno.test("a backup stalls with the saving of the state, but only while it waits for that", async () => {
  const [clock, shared] = [new ManualClock(), new SharedWatch()];
  const jobs = new JobWatch({ clock });
  const stalled = () => jobs.stalls().flatMap(({ silence }) => silence.NodeIDs);
  const earlier = shared.watch("h1");
  await shared.during(jobs.of({ ID: "job", Kind: "backup" }), async () => {
    await clock.advance(STALL_MS);
    assert.deepEqual(stalled(), ["h1"]);
    earlier.advanced();
    assert.deepEqual(stalled(), []);
    earlier.ended(true);
    shared.watch("h2");
    await clock.advance(STALL_MS);
    assert.deepEqual(stalled(), ["h2"]);
  });
  assert.deepEqual(stalled(), []);
});
