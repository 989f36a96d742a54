/** Runs scripts until they show differences that no list explains, and shortens those scripts. */
import { messageOf } from "@/src/base/errors.ts";
import { describe, type Difference, hostsIn, subjectOf } from "./differences.ts";
import { generate } from "./generate.ts";
import { type Judge, type RunOptions, SCRIPTS_AT_ONCE } from "./judge.ts";
import { composeFile } from "./project.ts";
import { projectAfter, type Script, textOf, verbOf } from "./script.ts";
import { shrink } from "./shrink.ts";
import type { Finding } from "./trial.ts";

export interface Search extends Pick<RunOptions, "lists"> {
  readonly seeds: Iterable<number>;
  /** This many kinds of unknown differences are shortened. The others are reported whole. */
  readonly maxShrinks: number;
  readonly log: (text: string) => void;
}

export interface Tally {
  scripts: number;
  steps: number;
  /** The number of scripts that have shown each known difference. */
  readonly known: Map<string, number>;
  /** A report for each script with an unknown difference. */
  readonly unknown: string[];
}

export async function search(judge: Judge, options: Search): Promise<Tally> {
  const { seeds, maxShrinks, log } = options;
  const tally: Tally = { scripts: 0, steps: 0, known: new Map(), unknown: [] };
  const shrunk = new Set<string>();
  const trySeed = async (seed: number): Promise<string | undefined> => {
    const { findings, compared } = await judge.run(generate(seed), options);
    tally.scripts++;
    tally.steps += compared;
    const names = new Set(findings.flatMap(({ known }) => known?.name ?? []));
    for (const name of names) tally.known.set(name, (tally.known.get(name) ?? 0) + 1);
    log(`seed ${seed}: ${compared} steps compared; ${[...names].join("; ") || "nothing known"}`);
    const unknown = findings.find(({ known }) => !known);
    if (!unknown) return undefined;
    const kind = kindOf(unknown.difference);
    if (shrunk.has(kind) || shrunk.size >= maxShrinks) return reportOf(unknown, findings);
    shrunk.add(kind);
    return await shortened(judge, options, unknown, findings);
  };
  const rest = seeds[Symbol.iterator]();
  await Promise.all(Array.from({ length: SCRIPTS_AT_ONCE }, async () => {
    for (let next = rest.next(); !next.done; next = rest.next()) {
      const report = await trySeed(next.value).catch((error) =>
        `${messageOf(error)}\n${textOf(generate(next.value))}`
      );
      if (report === undefined) continue;
      tally.unknown.push(`seed ${next.value}: ${report}`);
      log(tally.unknown.at(-1)!);
    }
  }));
  return tally;
}

/** Stays the same while a script shrinks. */
const kindOf = ({ step, aspect }: Difference): string => `${verbOf(step)}: ${aspect}`;

async function shortened(
  judge: Judge,
  options: RunOptions,
  first: Finding,
  all: readonly Finding[],
): Promise<string> {
  const { difference } = first;
  const isSame = (found: Finding) =>
    !found.known && kindOf(found.difference) === kindOf(difference) &&
    subjectOf(found.difference) === subjectOf(difference);
  let report = reportOf(first, all);
  await shrink(difference.script, async (script: Script) => {
    const { findings } = await judge.run(script, { ...options, hosts: [difference.hosts] });
    const again = findings.find(isSame);
    if (again) report = reportOf(again, findings);
    return again?.difference.script;
  });
  return report;
}

/** The script that leads to a finding, with all differences of its last step. */
export function reportOf({ difference }: Finding, all: readonly Finding[]): string {
  const { script, said } = difference;
  const ofStep = all.filter((found) => found.difference.script.length === script.length);
  const part = (title: string, text: string) =>
    text.trim() === "" ? [] : [`${title}:`, text.trim().replaceAll(/^/gm, "  ")];
  const lines = ofStep.map(({ difference, known }) =>
    describe(difference) + (known ? ` (${known.name})` : "")
  );
  return [
    ...part("differences after the last step", lines.join("\n")),
    ...part("script", textOf(script)),
    ...part("compose.yaml", composeFile(projectAfter(script))),
    ...part("Compose said", said.compose),
    ...[...new Map(ofStep.map(({ difference }) => [difference.hosts, difference.said.fleet]))]
      .flatMap(([hosts, text]) => part(`fleet on ${hostsIn(hosts)} said`, text)),
  ].join("\n");
}
