import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { needing } from "@/tests/support/needs.ts";
import type { Result } from "./job.ts";
import { Passes } from "./passes.ts";
import { realJob } from "./real_jobs.ts";

const job = { name: "vm/service", args: [] };
const PASSED: Result = { job, seconds: 9, passed: 3, failed: 0, failures: [], skipped: [] };
const COMMIT = "git -c user.name=test -c user.email=test@example.test commit -qam next";

async function checkout() {
  const cwd = await Deno.makeTempDir();
  const sh = (script: string) => must(["sh", "-ec", script], { cwd });
  await sh(`git init -q; echo dist >.gitignore; echo 1 >code; git add .; ${COMMIT}`);
  return {
    sh,
    open: () => Passes.of(cwd),
    passedBefore: async () => (await Passes.of(cwd)).earlier(job)?.passed,
    [Symbol.asyncDispose]: () => Deno.remove(cwd, { recursive: true }),
  };
}

needing("git").test("a pass counts until a file changes", async () => {
  await using at = await checkout();
  for (const change of ["echo 2 >code", "chmod +x code", "rm code", "echo 1 >new", "echo 2 >new"]) {
    await (await at.open()).note(PASSED);
    assert.equal(await at.passedBefore(), 3);
    assert.equal((await at.open()).earlier({ ...job, name: "vm/engines" }), undefined);
    await at.sh(change);
    assert.equal(await at.passedBefore(), undefined, change);
  }
});

needing("git").test("a pass survives new durations, and a link to a folder beside it", async () => {
  await using at = await checkout();
  const durations = "scripts/testing/durations.json";
  await at.sh(`install -D code ${durations}; git add .; ${COMMIT}; ln -s scripts link`);
  await (await at.open()).note(PASSED);
  await at.sh(`echo 2 >${durations}`);
  assert.equal(await at.passedBefore(), 3);
});

needing("git").test(
  "a change of the docs ends only the passes of jobs that read them",
  async () => {
    await using at = await checkout();
    const jobs = [realJob("home/guides_data"), realJob("home/hard_times")];
    await at.sh("echo 2 >code");
    for (const job of jobs) await (await at.open()).note({ ...PASSED, job });
    await at.sh(`install -D code docs/guides/new.md; git add .; ${COMMIT}`);
    const passes = await at.open();
    assert.deepEqual(jobs.map((job) => passes.earlier(job)?.passed), [undefined, 3]);
  },
);

needing("git").test("a later failure or skip ends a pass", async () => {
  await using at = await checkout();
  const passes = await at.open();
  for (const outcome of [{ failed: 1 }, { skipped: ["a test [needs root]"] }, { passed: 0 }]) {
    await passes.note(PASSED);
    await passes.note({ ...PASSED, ...outcome });
    assert.equal(await at.passedBefore(), undefined, JSON.stringify(outcome));
  }
});

needing("git").test("a job does not count if the checkout changed while it ran", async () => {
  await using at = await checkout();
  const passes = await at.open();
  await at.sh("echo 2 >code");
  await passes.note(PASSED);
  assert.equal(await at.passedBefore(), undefined);
  await at.sh("git checkout -q code");
  assert.equal(await at.passedBefore(), undefined);
});

needing("git").test("a folder without git remembers nothing", async () => {
  await using at = await checkout();
  await at.sh("rm -rf .git");
  await (await at.open()).note(PASSED);
  assert.equal(await at.passedBefore(), undefined);
});
