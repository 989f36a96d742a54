/** `deno task judge`: tests/lab/support/judge/README.md explains it. */
import { parseArgs } from "node:util";
import { compile } from "@/scripts/compile.ts";
import { setup } from "@/scripts/setup.ts";
import { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import { requireRoot } from "@/src/adapters/lab_hosts/requirements.ts";
import { messageOf } from "@/src/base/errors.ts";
import { type Judge, withJudge } from "../support/judge/judge.ts";
import { parseScript, type Script, textOf } from "../support/judge/script.ts";
import { reportOf, search } from "../support/judge/search.ts";

const LAB = "judge";
const USAGE = `deno task judge 'add web; compose up -d' …   runs these scripts
deno task judge                              runs generated scripts
  --minutes N   starts new ones for this long (default: 10)
  --seed N      the first one's seed (default: a new one)
  --seeds N     at most this many
  --shrinks N   shrinks this many kinds of unknown differences (default: 5)`;

type Limits = Record<"minutes" | "seed" | "seeds" | "shrinks", number>;

function* seedsOf({ minutes, seed, seeds }: Limits): Generator<number> {
  const endMs = performance.now() + minutes * 60_000;
  for (let i = 0; i < seeds && performance.now() < endMs; i++) yield seed + i;
}

async function runSeeds(judge: Judge, limits: Limits): Promise<void> {
  const { scripts, steps, known, unknown } = await search(judge, {
    ...{ seeds: seedsOf(limits), maxShrinks: limits.shrinks, log: console.log },
  });
  console.log(`\n${scripts} scripts from seed ${limits.seed} on, ${steps} steps compared`);
  for (const [name, times] of [...known].sort(([, a], [, b]) => b - a)) {
    console.log(`${String(times).padStart(5)}  ${name}`);
  }
  console.log(`${String(unknown.length).padStart(5)}  with a difference that is on no list`);
  if (unknown.length > 0) Deno.exitCode = 1;
}

async function runScript(judge: Judge, script: Script): Promise<void> {
  const { findings, facts } = await judge.run(script);
  if (findings.length === 0) {
    const code = facts.find(({ aspect }) => aspect === "exit code")?.value ?? "0";
    const failure = code === "0" ? "" : `, but the last command ends with ${code} on all sides`;
    console.log(`no difference${failure}:\n${textOf(script)}\n`);
  }
  const byStep = Map.groupBy(findings, ({ difference }) => difference.script.length);
  for (const same of byStep.values()) console.log(`${reportOf(same[0]!, same)}\n`);
  if (findings.some(({ known }) => !known)) Deno.exitCode = 1;
}

async function main(): Promise<void> {
  const { values: { help, ...flags }, positionals } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: {
      help: { type: "boolean", short: "h" },
      minutes: { type: "string", default: "10" },
      seed: { type: "string", default: String(Date.now() % 1_000_000) },
      seeds: { type: "string", default: "Infinity" },
      shrinks: { type: "string", default: "5" },
    },
  });
  if (help) return console.log(USAGE);
  const limits = Object.fromEntries(
    Object.entries(flags).map(([flag, text]) => {
      if (Number(text) >= 0) return [flag, Number(text)];
      throw new Error(`--${flag} takes a number, not ${text}`);
    }),
  ) as Limits;
  const scripts = positionals.map(parseScript);
  requireRoot();
  await setup("tests");
  await compile();
  Deno.addSignalListener("SIGINT", () => {
    // The scripts that are under way fail when their hosts go.
    console.log = () => {};
    Lab.remove(LAB).finally(() => Deno.exit(130));
  });
  await withJudge(LAB, async (judge) => {
    if (scripts.length === 0) return await runSeeds(judge, limits);
    await Promise.all(scripts.map((script) => runScript(judge, script)));
  });
}

await main().catch((error) => {
  console.error(messageOf(error));
  Deno.exitCode = 1;
});
