/**
 *     deno task judge [--minutes N] [--seed N]    generated scripts, from this seed on
 *     deno task judge --seed N --seeds N          this many scripts
 *     deno task judge 'add web; compose up -d'    these scripts
 */
import { parseArgs } from "node:util";
import { compile } from "../../../scripts/compile.ts";
import { setup } from "../../../scripts/setup.ts";
import { Lab } from "../../../src/adapters/lab_hosts/lab.ts";
import { withJudge } from "../support/judge/judge.ts";
import type { Judge } from "../support/judge/judge.ts";
import { parseScript, textOf } from "../support/judge/script.ts";
import { reportOf, search } from "../support/judge/search.ts";

const LAB = "judge";

const { values, positionals } = parseArgs({
  args: Deno.args,
  allowPositionals: true,
  options: {
    minutes: { type: "string", default: "10" },
    seed: { type: "string", default: String(Date.now() % 1_000_000) },
    seeds: { type: "string", default: "Infinity" },
    shrinks: { type: "string", default: "5" },
  },
});
const numberOf = (flag: keyof typeof values): number => {
  if (Number(values[flag]) >= 0) return Number(values[flag]);
  throw new Error(`--${flag} takes a number, not ${values[flag]}`);
};
const [minutes, first, count] = [numberOf("minutes"), numberOf("seed"), numberOf("seeds")];
const maxShrinks = numberOf("shrinks");
const scripts = positionals.map(parseScript);

function* seeds(): Generator<number> {
  const endMs = performance.now() + minutes * 60_000;
  for (let i = 0; i < count && performance.now() < endMs; i++) yield first + i;
}

async function runSeeds(judge: Judge): Promise<void> {
  const tally = await search(judge, { seeds: seeds(), maxShrinks, log: console.log });
  console.log(`\n${tally.scripts} scripts from seed ${first} on, ${tally.steps} steps compared`);
  for (const [name, times] of [...tally.known].sort(([, a], [, b]) => b - a)) {
    console.log(`${String(times).padStart(5)}  ${name}`);
  }
  console.log(`${String(tally.unknown.length).padStart(5)}  with a difference that is on no list`);
  if (tally.unknown.length > 0) Deno.exitCode = 1;
}

async function runScripts(judge: Judge): Promise<void> {
  await Promise.all(scripts.map(async (script) => {
    const { findings } = await judge.run(script);
    if (findings.length === 0) console.log(`no difference:\n${textOf(script)}\n`);
    for (
      const same of Map.groupBy(findings, ({ difference }) => difference.script.length).values()
    ) {
      console.log(`${reportOf(same[0]!, same)}\n`);
    }
    if (findings.some(({ known }) => !known)) Deno.exitCode = 1;
  }));
}

await setup("tests");
await compile();
Deno.addSignalListener("SIGINT", () => Lab.remove(LAB).finally(() => Deno.exit(130)));
await withJudge(LAB, scripts.length > 0 ? runScripts : runSeeds);
