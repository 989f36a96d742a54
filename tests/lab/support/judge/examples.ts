/** Keeps the lists true: an entry must go when its example no longer differs. */
import { describe } from "./differences.ts";
import type { Judge } from "./judge.ts";
import type { Known } from "./known.ts";
import { parseScript } from "./script.ts";
import { allSettled } from "./trial.ts";

/** Returns a complaint for each entry whose example does not show its difference. */
export async function tryExamples(judge: Judge, entries: readonly Known[]): Promise<string[]> {
  // Those that run alone come last, so that they interrupt no others.
  const ordered = entries.toSorted((a, b) => (a.hosts ?? 1) - (b.hosts ?? 1));
  return (await allSettled(ordered.map((entry) => tryExample(judge, entry)))).flat();
}

async function tryExample(judge: Judge, entry: Known): Promise<string[]> {
  const { example, hosts = 1 } = entry;
  const { findings } = await judge.run(parseScript(example), {
    hosts: [hosts],
    alone: hosts > 1,
    awaited: entry,
  });
  const others = findings.filter(({ known }) => !known).map(({ difference }) =>
    describe(difference)
  );
  if (others.length > 0) return [`"${entry.name}" does not explain: ${others.join("; ")}`];
  const differs = findings.some(({ known }) => known === entry);
  return differs ? [] : [`"${entry.name}" no longer differs: remove it from its list`];
}
