/** Takes a script's steps on Compose's side and on fleet's, and compares them after each step. */
import { until } from "../../../support/until.ts";
import type { Container } from "./containers.ts";
import { type Context, type Difference, diffFacts, type Fact } from "./differences.ts";
import { type Exception, exceptionFor } from "./exceptions.ts";
import type { Known } from "./known.ts";
import { moveTag } from "./outsider.ts";
import { projectAfter, type Script, verbOf } from "./script.ts";
import type { Setting, Side } from "./side.ts";

/**
 * A command hangs after this time, and a difference is final. A difference that a list explains
 * fails no run, so it gets less time.
 */
const HANG_MS = { unknown: 90_000, known: 12_000 };
const FINAL_MS = { unknown: 20_000, known: 1_000 };
/** A task can wait for ever, as for a failed dependency. After this time, it counts as settled. */
const BUSY_MS = 10_000;

export interface Finding {
  readonly difference: Difference;
  readonly known: Known | undefined;
}

export interface Outcome {
  readonly findings: readonly Finding[];
  /** The number of steps that were compared, summed over fleet's sides. */
  readonly compared: number;
  /** Compose's facts after the last of these steps. */
  readonly facts: readonly Fact[];
  /** The exceptions that the last of these steps has needed. */
  readonly excepted: readonly Exception[];
}

export interface Trial {
  readonly setting: Setting;
  readonly compose: Side;
  readonly fleets: readonly Side[];
  readonly lists: readonly Known[];
  readonly awaited: Known | undefined;
}

/**
 * A side leaves the script at a difference that no list explains, and once other containers run
 * there than under Compose.
 */
export async function runTrial(trial: Trial, whole: Script): Promise<Outcome> {
  const { setting: { outsider, name, traits }, compose } = trial;
  const findings: Finding[] = [];
  let { fleets } = trial;
  let compared = 0;
  let facts: readonly Fact[] = [];
  let excepted: readonly Exception[] = [];
  if (traits.includes("moving-tag")) await moveTag(outsider, name, 1);
  if (traits.includes("named-build")) {
    await Promise.all([compose, ...fleets].map((side) => side.buildAsOtherProject()));
  }
  if (traits.includes("own-image")) {
    await Promise.all([compose, ...fleets].map((side) => side.buildOwnImage()));
  }
  for (const [i, step] of whole.entries()) {
    const script = whole.slice(0, i + 1);
    await Promise.all([compose, ...fleets].map((side) => side.write(projectAfter(script))));
    // Nothing reads compose.yaml before the next command.
    if (step.kind === "add" || step.kind === "drop") continue;
    if (step.kind === "move-tag") {
      const moves = script.filter(({ kind }) => kind === "move-tag").length;
      await moveTag(outsider, name, moves % 2 === 1 ? 2 : 1);
    }
    const awaited = i === whole.length - 1 ? trial.awaited : undefined;
    const { found, ...last } = await takeStep({ ...trial, fleets, awaited }, script);
    ({ facts, excepted } = last);
    compared += fleets.length;
    findings.push(...found.flat());
    fleets = fleets.filter((_, side) => !found[side]!.some(endsSide));
    if (fleets.length === 0) break;
  }
  return { findings, compared, facts, excepted };
}

const READING = ["ps", "config", "logs", "exec", "cp"];

const endsSide = ({ known, difference: { aspect, step } }: Finding): boolean =>
  !known || aspect === "running" || (aspect === "exit code" && !READING.includes(verbOf(step)));

/** Takes the last step of `script`. Returns Compose's facts, and the findings of each other side. */
async function takeStep(
  { compose, fleets, lists, awaited }: Trial,
  script: Script,
): Promise<Pick<Outcome, "facts" | "excepted"> & { found: Finding[][] }> {
  const step = script.at(-1)!;
  const explain = (difference: Difference) => lists.find(({ explains }) => explains(difference));
  const ranBefore = compose.running;
  const hangMs = (hosts: number) => {
    const hang = { aspect: "exit code", fleet: "hangs", hosts, step, script, ranBefore } as const;
    const isKnown = ["0", "1"].some((compose) =>
      explain({ ...hang, compose, said: { compose: "", fleet: "" } })
    );
    return isKnown ? HANG_MS.known : HANG_MS.unknown;
  };
  const [reference, ...views] = await allSettled([compose, ...fleets].map(async (side) => {
    const timeoutMs = side === compose ? HANG_MS.unknown : hangMs(side.site.hosts.length);
    return new View(side, await side.take(step, timeoutMs), script.length);
  }));
  await reference!.look();
  const found = await allSettled(views.map(async (view) => {
    const said = { compose: compose.said, fleet: view.side.said };
    const context = { hosts: view.side.site.hosts.length, script, ranBefore, said };
    const differences = await finalDifferences(reference!, view, context, { explain, awaited });
    return differences.map((difference) => ({ difference, known: explain(difference) }));
  }));
  for (const view of [reference!, ...views]) view.side.remember(view.containers);
  return { facts: reference!.facts, excepted: views.flatMap(({ excepted }) => excepted), found };
}

/** Polls both sides until they agree, or until their differences have had their time. */
async function finalDifferences(
  reference: View,
  view: View,
  context: Context,
  { explain, awaited }: {
    readonly explain: (difference: Difference) => Known | undefined;
    readonly awaited: Known | undefined;
  },
): Promise<Difference[]> {
  let differences: Difference[] = [];
  let sinceMs: number | undefined;
  await until("the sides agree, or their differences are final", async () => {
    if (sinceMs !== undefined) await reference.look();
    await view.look(reference);
    const all = diffFacts(reference.facts, view.facts, context);
    differences = all.filter((difference) => !exceptionFor(difference));
    view.excepted = all.flatMap((difference) => exceptionFor(difference) ?? []);
    sinceMs ??= performance.now();
    if (awaited && !differences.some(awaited.explains)) {
      return performance.now() - sinceMs > FINAL_MS.unknown;
    }
    const passing = differences.filter(({ aspect }) =>
      !view.fixed.some((f) => f.aspect === aspect)
    );
    const limitMs = passing.every(explain) ? FINAL_MS.known : FINAL_MS.unknown;
    return passing.length === 0 || performance.now() - sinceMs > limitMs;
  }, 5 * FINAL_MS.unknown);
  return differences;
}

/** One side's facts after a step. */
class View {
  readonly side: Side;
  /** The facts of the command itself. */
  readonly fixed: readonly Fact[];
  facts: readonly Fact[] = [];
  containers: readonly Container[] = [];
  excepted: readonly Exception[] = [];
  readonly #step: number;
  readonly #settledByMs = performance.now() + BUSY_MS;

  constructor(side: Side, fixed: readonly Fact[], step: number) {
    this.side = side;
    this.fixed = fixed;
    this.#step = step;
  }

  /** Enters the containers only if the same ones run as in `reference`, because that leaves marks. */
  async look(reference?: View): Promise<void> {
    const running = (facts: readonly Fact[]) =>
      JSON.stringify(facts.filter(({ aspect }) => aspect === "running"));
    await until("a whole look at the containers", async () => {
      const containers = await this.side.containers();
      if (performance.now() < this.#settledByMs && await this.side.isBusy(containers)) return false;
      const outer = this.side.outerFacts(containers);
      const enters = !reference || running(reference.facts) === running(outer);
      const inner = enters ? await this.side.innerFacts(containers, this.#step) : [];
      this.facts = [...this.fixed, ...outer, ...inner];
      this.containers = containers;
      return true;
    });
  }
}

/** Like `Promise.all`, but no work goes on after a failure. */
export async function allSettled<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return await Promise.all(work);
}
