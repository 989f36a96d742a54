import assert from "node:assert/strict";
import { countTests, failedFilesIn, failuresIn, runSteps } from "./steps.ts";
import type { Step } from "./steps.ts";

Deno.test("the summaries of Deno and of our own runners are added up", () => {
  const output = "ok | 12 passed | 0 failed (3s)\nFAILED | 3 passed (2 steps) | 1 failed\n" +
    "500 passed, 2 failed in 3 s\n";
  assert.deepEqual(countTests(output, false), { passed: 515, failed: 3 });
});

Deno.test("a failed step without a summary counts as a failure", () => {
  assert.deepEqual(countTests("ok | 12 passed | 0 failed", false), { passed: 12, failed: 1 });
  assert.deepEqual(countTests("", false), { passed: 0, failed: 1 });
  assert.deepEqual(countTests("ok | 1 passed | 0 failed", true), { passed: 1, failed: 0 });
});

Deno.test("failures are repeated at the end, without their stacks", () => {
  const output =
    "\n ERRORS \n\na ... s => ./x_test.ts:1:37\nerror: Error: boom\nline 2\n    at x.ts:1\n" +
    "    at y.ts:2\n\nb => ./x_test.ts:2:6\nerror: TypeError: bang\n    at x.ts:3\n\n FAILURES \n\n" +
    "a ... s => ./x_test.ts:1:37\nb => ./x_test.ts:2:6\n";
  assert.deepEqual(failuresIn(output), [
    "  a ... s\n    Error: boom\n    line 2",
    "  b\n    TypeError: bang",
  ]);
});

Deno.test("the files of failed tests are found, without duplicates", () => {
  const output =
    "\n ERRORS \n\na ... s => ./tests/x_test.ts:1:37\nerror: Error: boom\n\n FAILURES \n\n" +
    "a ... s => ./tests/x_test.ts:1:37\na ... t => ./tests/x_test.ts:9:37\n" +
    "b => ./tests/y_test.ts:2:6\n\nFAILED | 3 passed | 2 failed (3s)\n";
  assert.deepEqual(failedFilesIn(output), ["./tests/x_test.ts", "./tests/y_test.ts"]);
  assert.deepEqual(failedFilesIn("ok | 3 passed | 0 failed"), []);
});

/**
 * Calls `use` with a folder that contains `files`. `FOLDER` in their text becomes the folder's
 * path.
 */
async function withFiles(
  files: Readonly<Record<string, string>>,
  use: (folder: string) => Promise<void>,
): Promise<void> {
  const folder = await Deno.makeTempDir();
  try {
    for (const [name, text] of Object.entries(files)) {
      await Deno.writeTextFile(`${folder}/${name}`, text.replaceAll("FOLDER", folder));
    }
    await use(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

const run = (tested: string, options: Partial<Step>) =>
  runSteps([{
    name: "tests",
    args: ["test", "-A", "--quiet", "--no-check", tested],
    deadlineSeconds: 60,
    tests: true,
    ...options,
  }]);
/** Source code of an expression that is true only the first time it is evaluated. */
const FIRST = `(() => {
  try {
    Deno.mkdirSync("FOLDER/asked");
    return true;
  } catch {
    return false;
  }
})()`;
const noting = (name: string, rest = "") =>
  `Deno.test("${name}", () => {
     Deno.writeTextFileSync("FOLDER/" + Deno.env.get("LANE"), "${name}\\n", { append: true });
     ${rest}
   });\n`;

Deno.test("lanes run every file of a folder once, each lane in its own environment", async () => {
  await withFiles({
    "a_test.ts": noting("a"),
    "b_test.ts": noting("b", 'throw new Error("boom");'),
    "c_test.ts": noting("c"),
    "support.ts": noting("support"),
  }, async (folder) => {
    const totals = await run(folder, { lanes: [{ LANE: "1" }, { LANE: "2" }] });
    assert.deepEqual([totals.passed, totals.failed], [2, 1]);
    assert.match(totals.failures!.join(), /b\n.*boom/);
    const ran = ["1", "2"].flatMap((lane) =>
      Deno.readTextFileSync(`${folder}/${lane}`).trim().split("\n")
    );
    assert.deepEqual(ran.sort(), ["a", "b", "c"]);
  });
});

Deno.test("the parts of a step run at the same time, and count together", async () => {
  await withFiles({
    // Each test waits for the other one to open the pipe.
    "a_test.ts": 'Deno.test("a", () => Deno.writeTextFile("FOLDER/pipe", "x"));\n',
    "b_test.ts": 'Deno.test("b", () => Deno.readTextFile("FOLDER/pipe"));\n',
  }, async (folder) => {
    await new Deno.Command("mkfifo", { args: [`${folder}/pipe`] }).output();
    const parts = [[`${folder}/a_test.ts`], [`${folder}/b_test.ts`]];
    const args = ["test", "-A", "--quiet", "--no-check"];
    const { passed, failed } = await run("", { args, parts });
    assert.deepEqual([passed, failed], [2, 0]);
  });
});

Deno.test("a test file that hangs is ended and run again, and the other files still run", async () => {
  await withFiles({
    "a_test.ts":
      `Deno.test("a", async () => { if (${FIRST}) await new Promise((r) => setTimeout(r, 60_000)); });\n`,
    "b_test.ts": noting("b"),
  }, async (folder) => {
    const totals = await run(folder, {
      secondChance: true,
      lanes: [{ LANE: "1" }],
      fileDeadlineSeconds: 10,
    });
    assert.deepEqual([totals.passed, totals.failed], [2, 0]);
  });
});

Deno.test("a file that cannot be loaded still fails when another one passes on its second run", async () => {
  await withFiles({
    "a_test.ts": 'import "./missing.ts";\n',
    "b_test.ts": `Deno.test("b", () => { if (${FIRST}) throw new Error("boom"); });\n`,
  }, async (folder) => {
    const totals = await run(folder, { secondChance: true, lanes: [{}] });
    assert(totals.failed > 0);
  });
});

Deno.test("a test's file is run again, even if the failed step is defined in another file", async () => {
  const test = (fail: string) =>
    `import { step } from "./step.ts";
     Deno.test("t", async (t) => void await step(t, () => ${fail}));\n`;
  await withFiles({
    "step.ts": `export const step = (t: Deno.TestContext, fail: () => boolean) =>
      t.step("s", () => {
        if (fail()) throw new Error("boom");
      });\n`,
    "always_test.ts": test("true"),
    "once_test.ts": test(FIRST),
  }, async (folder) => {
    assert((await run(`${folder}/always_test.ts`, { secondChance: true })).failed > 0);
    const totals = await run(`${folder}/once_test.ts`, { secondChance: true });
    assert.deepEqual([totals.passed, totals.failed, totals.unsteady?.length], [1, 0, 1]);
  });
});

Deno.test("joined test files run in one process", async () => {
  await withFiles({
    "a_test.ts": `globalThis.loaded = true; Deno.test("first", () => {});`,
    "b_test.ts": `Deno.test("second", () => { if (globalThis.loaded) throw new Error("boom"); });`,
    "other.ts": `throw new Error("not a test file");`,
  }, async (folder) => {
    const totals = await runSteps([{
      name: "tests",
      args: ["test", "-A", "--quiet", "--no-check"],
      parts: [[folder]],
      joined: true,
      deadlineSeconds: 60,
      tests: true,
    }]);
    assert.deepEqual([totals.passed, totals.failed], [1, 1]);
    assert.match(totals.failures!.join(), /second\n.*boom/);
  });
});
