import assert from "node:assert/strict";
import { type Job, testJob } from "./job.ts";
import { runInLanes } from "./lanes.ts";
import { summaryOf } from "./report.ts";

const NEEDS = new URL("../../tests/support/needs.ts", import.meta.url);
const PASSES = 'Deno.test("fine", () => {});';
const FAILS_ONCE = `Deno.test("rare", () => {
  try { Deno.mkdirSync("FOLDER/asked"); } catch { return; }
  throw new Error("a write is lost");
});`;

/** Runs jobs in two lanes. `sources` are a job's test files, where FOLDER is a temporary folder. */
async function run(...described: (Partial<Job> & { sources: string[] })[]) {
  const folder = await Deno.makeTempDir();
  try {
    await new Deno.Command("mkfifo", { args: [`${folder}/pipe`] }).output();
    const jobs = described.map(({ sources, ...options }, i) => {
      const files = sources.map((text, k) => {
        Deno.writeTextFileSync(`${folder}/${i}-${k}.ts`, text.replaceAll("FOLDER", folder));
        return `${folder}/${i}-${k}.ts`;
      });
      return { ...testJob(`job ${i}`, files), deadlineSeconds: 60, ...options };
    });
    const results = await runInLanes(jobs, {
      lanes: [{ env: { LANE: "1" } }, { env: { LANE: "2" } }],
      logs: folder,
      signal: new AbortController().signal,
      onResult: () => {},
    });
    return { results, ...summaryOf(results, { skipsFail: false }) };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("lanes run jobs at the same time, each lane in its own environment", async () => {
  // Each test waits for the other one to open the pipe.
  const { text } = await run(
    { sources: ['Deno.test("a", () => Deno.writeTextFile("FOLDER/pipe", Deno.env.get("LANE")));'] },
    {
      sources: [`Deno.test("b", async () => {
        if (await Deno.readTextFile("FOLDER/pipe") + Deno.env.get("LANE") !== "12") throw 1;
      });`],
    },
    { sources: [PASSES] },
  );
  assert.match(text, /\n3 passed, 0 failed$/);
});

Deno.test("a job that needs a core starts first, beside one other job", async () => {
  const { text } = await run(
    { sources: ['Deno.test("a", () => Deno.writeTextFile("FOLDER/pipe", Deno.env.get("LANE")));'] },
    {
      needsCore: true,
      sources: [`Deno.test("b", async () => {
        if (await Deno.readTextFile("FOLDER/pipe") + Deno.env.get("LANE") !== "21") throw 1;
      });`],
    },
  );
  assert.match(text, /\n2 passed, 0 failed$/);
});

Deno.test("a rare failure fails the run: no job gets a second try", async () => {
  const { text, success } = await run({ sources: [FAILS_ONCE, PASSES] });
  assert.match(
    text,
    /What failed:\n +job 0: rare\n +Error: a write is lost\n.*1 passed, 1 failed$/s,
  );
  assert.equal(success, false);
});

Deno.test("a job that hangs or cannot load fails, and the others still run", async () => {
  const hangs = 'Deno.test("a", () => Deno.readTextFile("FOLDER/pipe"));';
  const { text } = await run(
    { sources: [hangs], deadlineSeconds: 0.5 },
    { sources: ['import "./missing.ts";'] },
    { sources: [PASSES] },
  );
  assert.match(text, /not done after 0.5 s/);
  assert.match(text, /missing\.ts/);
  assert.match(text, /\n1 passed, 2 failed$/);
});

Deno.test("the files of one job share a process", async () => {
  const sources = ["globalThis.first = () => {};", 'Deno.test("a", () => first());'];
  assert((await run({ sources })).success);
});

Deno.test("skipped tests and steps are named with the reason, and can count as failures", async () => {
  const { results, text, success } = await run({
    sources: [`import { needing } from "${NEEDS}";
      needing("sh", "no-such-program").test("a", () => {});
      needing("sh").test("b", async (t) => void await t.step({ name: "c", ignore: true, fn() {} }));`],
  });
  assert.match(
    text,
    /needs no-such-program:\n +a\n +no reason given:\n +c\n1 passed, 0 failed, 2 sk/,
  );
  assert(success);
  const strict = summaryOf(results, { skipsFail: true });
  assert.match(strict.text, /\n1 passed, 2 failed$/);
  assert.equal(strict.success, false);
});
