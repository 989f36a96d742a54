/**
 * Lays out `fleet doctor` for a terminal: the apps in trouble, the worst first, then the other
 * problems. No line is wider than the screen.
 */
import {
  causeText,
  hasOutage,
  headlineOf,
  isAboutApp,
  plainCause,
  problemsOf,
  STATE_WORDS,
  stepBeyondList,
  stepText,
  visitorsText,
  worstStateFirst,
} from "@/src/model/app_words.ts";
import type { AppVerdict, NextStep, Tone } from "@/src/model/app_verdict.ts";
import type { Problem, ProblemList } from "@/src/model/problem.ts";
import { type Line, wrapped, wrappedAdvice } from "../render/lines.ts";
import { type Finding, summaryOf, worstFirst } from "./findings.ts";

const INDENT = "  ";
const TONES = { error: "bad", warning: "busy", ok: "idle" } as const;

export function doctorScreen(
  findings: readonly Finding[],
  { Problems, Apps = [] }: ProblemList,
  width: number,
): Line[] {
  const troubled = Apps.filter((app) => app.Problems.length > 0).sort(worstStateFirst);
  const isOfApp = ({ kind = "", subject }: Finding) =>
    troubled.some((app) => isAboutApp(app, { Kind: kind, Subject: subject }));
  const others = worstFirst(findings)
    .filter((finding) => finding.level === "ok" ? finding.note : !isOfApp(finding));
  const linesOf = (apps: readonly AppVerdict[]) =>
    byCause(apps).map((some) => appLines(some, Problems, width));
  const ofLevel = (isError: boolean) =>
    others.filter(({ level }) => (level === "error") === isError)
      .flatMap((finding) => findingLines(finding, width));
  const blocks = [
    ...linesOf(troubled.filter(hasOutage)),
    ofLevel(true),
    ...linesOf(troubled.filter((app) => !hasOutage(app))),
    ofLevel(false),
    wrapped(summaryOf(findings), width, ""),
  ];
  return blocks.filter((block) => block.length > 0)
    .flatMap((block, index) => index === 0 ? block : [[], ...block]);
}

/** A lost machine is told once, however many apps it has taken along. */
function byCause(apps: readonly AppVerdict[]): AppVerdict[][] {
  const keyOf = ({ Problems: [first] }: AppVerdict) => `${first!.Kind} ${first!.Subject}`;
  return [...Map.groupBy(apps, keyOf).values()];
}

function appLines(apps: readonly AppVerdict[], all: readonly Problem[], width: number): Line[] {
  const told = (problem: Problem, ways: readonly string[]) => [
    ...wrapped(causeText(problem.Subject, plainCause(problem)), width, INDENT),
    ...ways.flatMap((way) => wrappedAdvice(`-> ${way}`, width, INDENT + INDENT)),
  ];
  const [first, ...later] = new Set(apps.flatMap((app) => problemsWorthTelling(app, all)));
  const steps = new Set(apps.map(({ Next }) => wayOf(Next, first)));
  return [
    ...wrapped(headingOf(apps), width, ""),
    ...first ? told(first, [...steps]) : [],
    ...later.flatMap((problem) => told(problem, [wayOf(problem.Next, problem)])),
  ];
}

function headingOf(apps: readonly AppVerdict[]): { tone: Tone; text: string } {
  if (!hasOutage(apps[0]!)) return { tone: "busy", text: `${headlineOf(apps)}, but:` };
  const text = [`${headlineOf(apps)}.`, visitorsText(apps) ?? []].flat().join(" ");
  return { tone: STATE_WORDS[apps[0]!.State].tone, text };
}

function wayOf(next: NextStep | undefined, problem: Problem | undefined): string {
  const step = stepBeyondList(next);
  return step ? stepText(step) : problem?.WayOut ?? "";
}

/**
 * The services that wait for a lost machine add nothing to the app's own step. Without such a step,
 * the first of them says how the data can come back.
 */
function problemsWorthTelling(app: AppVerdict, all: readonly Problem[]): Problem[] {
  const problems = problemsOf(app, all);
  const waits = problems.filter(({ Tasks, Nodes }) =>
    Tasks && Nodes?.includes(problems[0]!.Subject)
  );
  const omitted = waits.slice(stepBeyondList(app.Next) ? 0 : 1);
  return problems.filter((problem) => !omitted.includes(problem));
}

function findingLines({ level, subject, text, fix }: Finding, width: number): Line[] {
  const label = level === "ok" ? "note" : level;
  const [first, ...rest] = wrapped(`${label}: ${subject}: ${text}`, width, "");
  const head = [{ tone: TONES[level], text: label }, String(first![0]).slice(label.length)];
  return [head, ...rest, ...fix ? wrappedAdvice(`-> ${fix}`, width, INDENT + INDENT) : []];
}
