import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { needing } from "@/tests/support/needs.ts";
import { changesOf } from "./changes.ts";

const PRELUDE = `set -e
commit() { git add -A; git -c user.name=t -c user.email=t@example.com commit -qm "$1"; }
`;

/** Runs the script in a repository with one commit on main, and returns the changes after it. */
async function changesAfter(script: string, revision?: string) {
  const cwd = await Deno.makeTempDir();
  try {
    const first = "git init -qb main; for f in a b c; do echo $f >$f; done; commit first";
    const env = { GIT_CONFIG_GLOBAL: "/dev/null" };
    await must(["sh", "-c", `${PRELUDE}${first}; ${script}`], { cwd, env });
    return await changesOf(cwd, revision);
  } finally {
    await Deno.remove(cwd, { recursive: true });
  }
}

const BRANCH = `git checkout -qb topic; touch x; commit x; touch y; commit y
git checkout -q main; touch later; commit later; git checkout -q topic`;

needing("git").test("edited, staged, renamed, deleted and new files have changed", async () => {
  const script = `echo .gitignore >.gitignore; echo ignored >>.gitignore
    echo edit >a; git mv b moved; rm c; touch 'new ä' ignored`;
  assert.deepEqual(await changesAfter(script), {
    since: "HEAD",
    files: ["a", "b", "c", "moved", "new ä"],
  });
});

needing("git").test("a clean checkout has its branch's commits, or its last one", async () => {
  assert.deepEqual(await changesAfter(BRANCH), { since: "main", files: ["x", "y"] });
  assert.deepEqual(await changesAfter("touch x; commit x; touch y; commit y"), {
    since: "HEAD~1",
    files: ["y"],
  });
});

needing("git").test("a revision adds the commits since the branch left it", async () => {
  assert.deepEqual((await changesAfter(`${BRANCH}; touch z`)).files, ["z"]);
  assert.deepEqual((await changesAfter(`${BRANCH}; touch z`, "main")).files, ["x", "y", "z"]);
});

needing("git").test("no change and an unknown revision are errors", async () => {
  await assert.rejects(changesAfter("true"), /no file has changed since HEAD/);
  await assert.rejects(changesAfter("touch x", "mian"), /mian is no revision/);
});
