/** The words for the verdicts on apps, which all screens and notifications share. The dashboard loads this file. */
import type { AppState, AppVerdict, NextStep, ProblemName, Tone } from "./app_verdict.ts";
import type { Problem } from "./problem.ts";

interface StateWords {
  readonly tone: Tone;
  /** Follows the name of one app, and the names of several. */
  readonly verbs: readonly [one: string, several: string];
  /** Follows "visitors". Only the states of an outage have it. */
  readonly visitors?: string;
}

const is = (what: string): StateWords["verbs"] => [`is ${what}`, `are ${what}`];

/** The worst state comes first. */
export const STATE_WORDS: Readonly<Record<AppState, StateWords>> = {
  "down": { tone: "bad", verbs: is("down"), visitors: "get an error" },
  "unreachable": { tone: "bad", verbs: is("unreachable"), visitors: "get an error" },
  "data-missing": {
    tone: "bad",
    verbs: ["runs without its data", "run without their data"],
    visitors: "find old data, or none",
  },
  "partly-down": { tone: "bad", verbs: is("partly down"), visitors: "may get errors" },
  "unhealthy": { tone: "bad", verbs: is("unhealthy"), visitors: "may get errors" },
  "unknown": { tone: "busy", verbs: ["may be down", "may be down"], visitors: "may get no answer" },
  "paused": { tone: "busy", verbs: is("paused") },
  "waiting": { tone: "busy", verbs: ["waits", "wait"] },
  "starting": { tone: "busy", verbs: ["starts", "start"] },
  "stopping": { tone: "busy", verbs: ["stops", "stop"] },
  "running": { tone: "ok", verbs: ["runs", "run"] },
  "partly-stopped": { tone: "idle", verbs: is("partly stopped") },
  "stopped": { tone: "idle", verbs: is("stopped") },
  "idle": { tone: "idle", verbs: is("idle") },
};

type Judged = Pick<AppVerdict, "Name" | "State" | "Address">;

/** Whether the app fails its visitors, although no person has stopped it. */
export const hasOutage = ({ State }: Pick<AppVerdict, "State">): boolean =>
  STATE_WORDS[State].visitors !== undefined;

export function worstStateFirst(a: Judged, b: Judged): number {
  const states = Object.keys(STATE_WORDS);
  return states.indexOf(a.State) - states.indexOf(b.State);
}

export const isAboutApp = ({ Problems }: AppVerdict, problem: ProblemName): boolean =>
  Problems.some((named) => isNamed(problem, named));

export const isNamed = (problem: ProblemName, { Kind, Subject }: ProblemName): boolean =>
  problem.Kind === Kind && problem.Subject === Subject;

/** A key for the problems of several subjects that are one event, which people are told once. */
export const eventOf = ({ Failover }: Problem): string | undefined =>
  Failover && `failover ${Failover}`;

/** The app's problems in their order, with one for each event. */
export function problemsOf({ Problems }: AppVerdict, all: readonly Problem[]): Problem[] {
  const own = new Set(Problems.flatMap((name) => all.filter((one) => isNamed(one, name))));
  const events = Map.groupBy(own, (problem) => eventOf(problem) ?? problem);
  return [...events.values()].map(([first]) => first!);
}

const MAX_NAMED_APPS = 5;

export function namesText(apps: readonly string[]): string {
  const names = apps.slice(0, MAX_NAMED_APPS).join(", ");
  return apps.length > MAX_NAMED_APPS ? `${names} and ${apps.length - MAX_NAMED_APPS} more` : names;
}

/** Such as `blog, shop are down; wiki is partly down`. */
export function headlineOf(apps: readonly Judged[]): string {
  const byState = Map.groupBy(apps.toSorted(worstStateFirst), ({ State }) => State);
  return [...byState].map(([state, some]) => {
    const [one, several] = STATE_WORDS[state].verbs;
    return `${namesText(some.map(({ Name }) => Name))} ${some.length > 1 ? several : one}`;
  }).join("; ");
}

/** Such as `Visitors of https://shop.example get an error.` Undefined without an outage or address. */
export function visitorsText(apps: readonly Judged[]): string | undefined {
  const [worst] = apps.filter(({ Address }) => Address).sort(worstStateFirst);
  const effect = worst && STATE_WORDS[worst.State].visitors;
  if (!effect) return undefined;
  const addresses = apps.flatMap(({ State, Address }) => State === worst.State && Address || []);
  return `Visitors of ${namesText(addresses)} ${effect}.`;
}

/** The cause of a problem for a reader who knows no tasks. */
export const plainCause = ({ Plain, Sentence }: Problem): string => Plain ?? Sentence;

export const DOCTOR = "fleet doctor";

/** The step, unless it only leads to the list of problems, which its reader has open already. */
export const stepBeyondList = (step: NextStep | undefined): NextStep | undefined =>
  step?.Command === DOCTOR ? undefined : step;

/** The cause after its subject, which is left out if the cause has all its words, as `volume db`. */
export const causeText = (subject: string, cause: string): string =>
  subject.includes(" ") && cause.includes(`${subject} `) ? cause : `${subject}: ${cause}`;

export const stepText = ({ Aim, Command }: NextStep): string => `${Aim}: ${Command}`;

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

export function spanText(ms: number, round: (value: number) => number): string {
  if (ms < 2 * MINUTE_MS) return `${round(ms / SECOND_MS)} s`;
  if (ms < 2 * HOUR_MS) return `${round(ms / MINUTE_MS)} min`;
  return ms < 2 * DAY_MS ? `${round(ms / HOUR_MS)} h` : `${round(ms / DAY_MS)} days`;
}

/** Rounds up, so that the text is an upper limit too. */
export const limitText = (ms: number): string => spanText(ms, Math.ceil);
