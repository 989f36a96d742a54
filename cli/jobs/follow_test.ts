import assert from "node:assert/strict";
import { runCli } from "../main.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";

const Time = "2026-01-01T00:00:00Z";
const Job = { ID: "job", Phase: "run", Step: "prepare" };
/** Fits each route that starts or shows a job. */
const RUNNING = {
  ...{
    ID: "job",
    Names: [],
    Job,
    Move: Job,
    Moves: [{ ID: "job", Names: ["db"] }],
    Backup: { ID: "b", Time },
  },
  ...{ Lines: [], Warnings: [], Problems: [], Changes: true },
};

/** `answer` gets the last word of the path, and how often that was asked. */
async function run(
  line: string,
  answer: (what: string, count: number, env: FakeEnvironment) => unknown,
) {
  const asked: string[] = [];
  await using agent = new FakeAgent(({ path }) => {
    const what = path.split("/").at(-1)!;
    asked.push(what);
    return answer(what, asked.filter((one) => one === what).length, env) ??
      (what === "updates"
        ? [{ Stack: "shop", Job }]
        : ["jobs", "nodes", "tasks"].includes(what)
        ? []
        : RUNNING);
  });
  const env: FakeEnvironment = new FakeEnvironment({
    variables: { HOME: "/home/ann", FLEET_HOST: agent.host },
  });
  return { code: await runCli(line.split(" "), env), said: env.err.text, out: env.out.text, asked };
}

Deno.test("Ctrl-C says what goes on and how to cancel it, and starts no further job", async () => {
  for (
    const [line, title, way] of [
      ["stack backup shop wiki", "backup of shop", "stack cancel shop"],
      ["stack move shop h2", "move of shop", "stack cancel shop"],
      ["volume backup db files", "backup of db", "volume backup --cancel db"],
      ["volume check db files", "check of db", "volume backup --cancel db"],
      ["volume move db h2", "move of db", "volume move --cancel db"],
    ]
  ) {
    const { code, said, asked } = await run(
      line!,
      (what, _, env) => void (/^(data|db)$/.test(what) && env.interrupt()),
    );
    assert.deepEqual([code, said], [
      130,
      `The ${title} continues in the background. To cancel it: fleet ${way}\n`,
    ]);
    assert.match(asked.at(-1)!, /^(data|db)$/);
  }
});

Deno.test("Ctrl-C cancels a stack's restore, also before its start is answered", async () => {
  for (const at of ["restore", "data"]) {
    let isCancelled = false;
    const { code, said } = await run("stack restore -y shop", (what, count, env) => {
      if (what === at && count === 2) env.interrupt();
      isCancelled ||= what === "cancel-job";
      if (isCancelled) return { LastRestore: { ID: "job", Problem: "it was cancelled" } };
      if (count > 50) return { LastRestore: { ID: "job" } };
    });
    assert.equal(code, 130);
    assert.match(said, /Cancelling[^]*it was cancelled/);
  }
});

Deno.test("a restore that must finish says so, and a second Ctrl-C leaves it", async () => {
  const { code, said } = await run("stack restore -y shop", (what, count, env) => {
    if (what === "cancel-job") return refusal(409, "let it finish");
    if (what === "data" && (count === 1 || env.err.text.includes("Not cancelled"))) env.interrupt();
  });
  assert.equal(code, 130);
  assert.match(
    said,
    /Not cancelled: let it finish\n[^]*restore of shop continues .* replaces the data/,
  );
});

Deno.test("the follower outlasts a change of leader, and tells a stall and its end once", async () => {
  const Stall = { Sentence: "no progress", WayOut: "look" };
  const { code, said } = await run("stack backup shop", (what, count) => {
    if (what === "jobs") {
      return [{ ID: "job", Kind: "backup", Stack: "shop", ...(count < 3 && { Stall }) }];
    }
    if (count === 2) return refusal(503, "no leader");
    if (count > 150) return { LastBackup: { ID: "job" } };
  });
  assert.deepEqual([code, said], [
    0,
    "shop: backing up\nwarning: no progress: look\nThe backup of shop advances again\n",
  ]);
});

Deno.test("stack cancel fails if a job continues", async () => {
  const some = await run(
    "stack cancel shop",
    () => [{ Outcome: "cancelled", Sentence: "a" }, { Outcome: "refused", Sentence: "b" }],
  );
  assert.deepEqual([some.code, some.out, some.said], [1, "a\n", "b\n"]);
});

Deno.test("both commands that follow a stack's move tell its stall", async () => {
  const Stall = { Sentence: "no progress", WayOut: "look" };
  for (const line of ["stack move shop h2", "volume move db h2"]) {
    const { said } = await run(line, (what, count) => {
      if (what === "jobs") {
        return [{ ID: "shop.move", Kind: "move", Stack: "shop", Names: ["db"], Stall }];
      }
      if (count > 40) return { LastMove: { ID: "job" } };
    });
    assert.match(said, /warning: no progress: look/);
  }
});
