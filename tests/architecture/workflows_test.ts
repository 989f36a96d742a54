import assert from "node:assert/strict";
import { parse } from "yaml";
import { sourceText } from "./source_files.ts";

interface Job {
  needs?: string[];
  uses?: string;
  steps?: { uses?: string }[];
}

const jobs: Record<string, Job> = parse(sourceText(".github/workflows/release.yml")).jobs;

Deno.test("a release is published only after its tests and its installation", () => {
  assert.deepEqual(
    jobs["publish"]!.needs!.map((name) => jobs[name]!.uses),
    ["./.github/workflows/install.yml", "./.github/workflows/tests.yml"],
  );
});

Deno.test("the jobs that build and sign a release pin their actions by hash", () => {
  const actions = Object.values(jobs).flatMap(({ steps = [] }) =>
    steps.flatMap((one) => one.uses ?? [])
  );
  assert.notEqual(actions.length, 0);
  assert.deepEqual(actions.filter((action) => !/@[0-9a-f]{40}$/.test(action)), []);
});
