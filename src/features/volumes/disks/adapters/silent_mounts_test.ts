import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { Faults } from "@/src/base/faults.ts";
import { SilentMounts } from "./silent_mounts.ts";

function withShare() {
  const clock = new ManualClock();
  const share = { id: "1", answer: Promise.resolve(), questions: 0 };
  const mounts = new SilentMounts({
    clock,
    mountsOf: (paths) => Promise.resolve(paths.includes("/nas/films") ? ["/nas"] : []),
    idOf: () => share.id,
    ask: () => (share.questions++, share.answer),
  });
  const hang = () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    share.answer = promise;
    return resolve;
  };
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) await clock.advance(1_000);
  };
  return { share, mounts, hang, pass, faults: new Faults(clock) };
}

for (const end of ["answers", "is mounted anew"]) {
  Deno.test(`a silent mount is a fault and fails only its own work, until it ${end}`, async () => {
    const { share, mounts, hang, pass, faults } = withShare();
    mounts.watch(() => Promise.resolve(["/nas/films"]), faults);
    const wake = hang();
    await pass(90);
    assert.deepEqual([faults.listed(), share.questions], [{ "mount-silent": "/nas" }, 1]);
    await assert.rejects(mounts.check(["/nas/films"]), /the mount \/nas does not answer/);
    await mounts.check(["/srv/db"]);
    if (end === "answers") wake();
    else Object.assign(share, { id: "2", answer: Promise.resolve() });
    await pass(11);
    assert.deepEqual(faults.listed(), {});
    await mounts.check(["/nas/films"]);
  });
}

Deno.test("work that never ends fails when its mount falls silent", async () => {
  const { mounts, hang, pass } = withShare();
  let given = new AbortController().signal;
  const work = mounts.during(["/nas/films"], given, (signal) => new Promise(() => given = signal));
  const failed = assert.rejects(work, /does not answer/);
  await pass(60);
  assert.ok(!given.aborted);
  hang();
  await pass(35);
  assert.ok(given.aborted);
  await failed;
});
