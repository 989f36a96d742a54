/**
 * Shortens a script that shows a difference. Each try takes seconds on real engines, so this removes
 * large parts first. fast-check's shrinking needs hundreds of tries.
 */
import { SERVICES } from "./project.ts";
import { mentions, type Script, textOf } from "./script.ts";

const MAX_TRIES = 40;

/**
 * Returns the shortest script that was found. `attempt` runs a script, and returns its steps up to
 * the difference, or undefined if the difference is gone.
 */
export async function shrink(
  script: Script,
  attempt: (script: Script) => Promise<Script | undefined>,
): Promise<Script> {
  const tried = new Set<string>();
  /** A part that was needed once is tried again only after all others. */
  const needed = new Set<string>();
  while (tried.size < MAX_TRIES) {
    const open = [...smaller(script)].filter(({ rest }) => !tried.has(textOf(rest)));
    const next = open.find(({ part }) => !needed.has(part)) ?? open[0];
    if (!next) break;
    tried.add(textOf(next.rest));
    const shorter = await attempt(next.rest);
    if (shorter) script = shorter;
    else needed.add(next.part);
  }
  return script;
}

interface Candidate {
  /** Names what was removed. */
  readonly part: string;
  readonly rest: Script;
}

function* smaller(script: Script): Generator<Candidate> {
  const first = script.findIndex(({ kind }) => kind === "compose");
  const without = (from: number, to: number): Candidate => ({
    part: textOf(script.slice(from, to)),
    rest: script.toSpliced(from, to - from),
  });
  // Most differences need only the first command and the last few steps.
  for (const kept of [1, 2, 3]) {
    if (script.length - kept > first + 2) yield without(first + 1, script.length - kept);
  }
  for (const service of SERVICES) {
    const rest = script.filter((step) => !mentions(step, service));
    if (rest.length < script.length && rest.some(({ kind }) => kind === "add")) {
      yield { part: service, rest };
    }
  }
  for (let i = script.length - 2; i >= 0; i--) {
    const isOnlyService = script.every(({ kind }, j) => kind !== "add" || j === i);
    if (!isOnlyService) yield without(i, i + 1);
  }
  for (const [i, step] of script.entries()) {
    if (step.kind !== "add" || step.traits.length === 0) continue;
    const { service, traits } = step;
    const half = traits.length >> 1;
    const parts = [traits, traits.slice(0, half), traits.slice(half), ...traits.map((t) => [t])];
    for (const gone of parts.filter((part) => part.length > 0)) {
      const kept = traits.filter((trait) => !gone.includes(trait));
      yield { part: `${service} ${gone}`, rest: script.with(i, { ...step, traits: kept }) };
    }
  }
}
