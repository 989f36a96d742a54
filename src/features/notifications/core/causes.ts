/** Reduces the list of problems to their causes, and tells which of them last. */
import { printableSentence, shortened } from "@/src/base/printable.ts";
import { isNodeLoss, NODE_LOSSES as LOST } from "@/src/core/problems/absent_nodes.ts";
import { causeText, eventOf, hasOutage, namesText, plainCause } from "@/src/model/app_words.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { AppVerdict } from "@/src/model/app_verdict.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import type { Cause, News } from "../channel.model.ts";
import { alertOf } from "./alert.ts";
import { cloneOf, folderOfClone, hostOfClone, isOfClone } from "@/src/model/stacks/clone.ts";

const MAX_NAME_CHARS = 150;
const MAX_SENTENCE_CHARS = 500;
/** The end of a cause tells the state of this many apps. */
const MAX_APPS = 100;

const FAILING = ["tasks-fail", "image-missing", "update-paused", "tasks-missing"];
const WAITING = ["data-wait", "node-wait"];
const RUNS = ["run-failed", "run-missed", "run-skipped"];
const DEPLOYMENTS = ["deployment-failed", "repo-stack"];
/** One cause can pass through the kinds of a family, and lasts while it is only a notice. */
const FAMILIES = [LOST, FAILING, WAITING, RUNS, DEPLOYMENTS, ["domain-port"]];
/** A cause is reported once it is this old, so a single restart of a task or agent is no news. */
const HOLD_MS = 30_000;
/** A cause is over after this time without a sighting. */
const QUIET_MS = 30_000;
/** A task in a crash loop looks healthy between its crashes. */
const CRASH_QUIET_MS = 300_000;

export interface Described extends Cause, Pick<News, "Text" | "WayOut" | "Headline" | "Next"> {
  /** Whether it keeps an app from its visitors. */
  readonly isOutage?: boolean;
  /** The id of the task whose log may explain it. */
  readonly logOf?: string | undefined;
}

export interface Findings {
  readonly causes: readonly Described[];
  /** Whether an earlier cause is still there, or cannot be judged now. */
  mayLast(cause: Cause): boolean;
}

const familyOf = (kind: string) => FAMILIES.find((kinds) => kinds.includes(kind));

/** Channels store the keys of open causes, so the prefix of a path must not change. */
function keyOf(problem: Problem): string {
  const { Kind, Subject } = problem;
  const subject = Subject.startsWith("/") ? `folder ${Subject}` : Subject;
  return eventOf(problem) ?? `${familyOf(Kind)?.[0] ?? Kind} ${subject}`;
}

const isCrash = ({ Kind }: Cause): boolean => Kind === "tasks-fail";

/** Whether the subject is a clone, or one of its services, volumes, folders or domains. */
function isOfAnyClone(view: View, { Subject }: Problem): boolean {
  const service = view.byName("service", Subject);
  if (service) return isOfClone(service.Spec.TaskTemplate);
  if (Subject.startsWith("stack ")) return !!cloneOf(view, Subject.slice("stack ".length));
  const stacks = [...view.all("service")].filter(({ Spec }) => isOfClone(Spec.TaskTemplate))
    .map(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? "");
  return stacks
    .flatMap((
      name,
    ) => [`volume ${name}_`, `${folderOfClone(name)}/`, `domain ${hostOfClone(name)}`])
    .some((start) => Subject.startsWith(start));
}

export function findCauses(
  view: View,
  all: readonly Problem[],
  verdicts: readonly AppVerdict[] = [],
): Findings {
  // People break clones on purpose, so these raise no alert.
  const problems = all.filter((problem) => !isOfAnyClone(view, problem));
  const apps = verdicts.filter(({ Name }) => !cloneOf(view, Name));
  const serious = problems.filter(({ Severity }) => Severity !== "notice");
  const lost = problems.filter(({ Kind }) => LOST.includes(Kind));
  // A drained node that is off gets no message, so what it causes needs a message of its own.
  const reported = lost.filter(({ Kind, Severity }) =>
    Severity !== "notice" || Kind === "node-unknown"
  );
  const inactive = serious.filter(({ Kind }) => Kind === "node-inactive");
  const failing = serious.filter(({ Kind }) => FAILING.includes(Kind) || WAITING.includes(Kind));
  const effects = Map.groupBy(serious, (problem) => {
    // A run is skipped while the run before it waits.
    const wait = problem.Kind === "run-skipped" &&
      failing.find(({ Kind, Subject }) => WAITING.includes(Kind) && Subject === problem.Subject);
    const { Nodes, Services } = wait || problem;
    return [...reported, ...inactive].find(({ Subject }) => Nodes?.includes(Subject)) ??
      failing.find(({ Subject }) => Services?.includes(Subject));
  });
  const roots = [...Map.groupBy(effects.get(undefined) ?? [], keyOf).values()];
  const listed = new Set([...serious, ...problems.filter(({ Kind }) => familyOf(Kind))].map(keyOf));
  return {
    causes: roots.map(([root]) => described(root!, effects.get(root) ?? [], apps))
      .sort((a, b) => Number(b.isOutage) - Number(a.isOutage)),
    mayLast: ({ Key, Kind, Subject }) =>
      listed.has(Key) ||
      // The list omits the other problems of a lost node, and a failed run during the next run.
      lost.some((node) => node.Subject === Subject) ||
      (RUNS.includes(Kind) &&
        view.byName("service", Subject)?.Schedule?.Runs.at(-1)?.State === "running"),
  };
}

const line = (text: string, most = MAX_SENTENCE_CHARS): string =>
  shortened(printableSentence(text), most);

export function withLogLine(cause: Described, lastLine: string | undefined): Described {
  return lastLine ? { ...cause, Text: `${cause.Text}\nIts log ends: ${line(lastLine)}` } : cause;
}

/** @param effects the problems that follow from `problem` */
export function described(
  problem: Problem,
  effects: readonly Problem[],
  apps: readonly AppVerdict[],
): Described {
  const { headline, stricken, visitors, next } = alertOf(problem, effects, apps);
  const isOutage = stricken.length > 0;
  const Title = problem.Title ?? "Needs attention";
  // The headline of an outage names only the apps, and so the text begins with the cause's subject.
  const text = isOutage ? causeText(problem.Subject, plainCause(problem)) : plainCause(problem);
  const lines = [
    visitors,
    text,
    isOutage ? undefined : affectedText(effects),
    isNodeLoss(problem) && apps.length > 0 && !apps.some(hasOutage) ? "No app is down." : undefined,
  ];
  const cause: Described = {
    Key: keyOf(problem),
    Kind: problem.Kind,
    Severity: problem.Severity,
    Subject: line(problem.Subject, MAX_NAME_CHARS),
    Title,
    Text: lines.flatMap((text) => text ? line(text) : []).join("\n"),
    WayOut: line(problem.WayOut),
    ...(headline && { Headline: line(headline, MAX_NAME_CHARS) }),
    ...(next && { Next: { Aim: line(next.Aim), Command: line(next.Command) } }),
    ...(isOutage && { Apps: stricken.slice(0, MAX_APPS) }),
    isOutage,
    logOf: problem.LogOf,
  };
  return withLogLine(cause, problem.Log?.at(-1));
}

function affectedText(effects: readonly Problem[]): string | undefined {
  const subjects = [...new Set(effects.map(({ Subject }) => Subject))];
  return subjects.length > 0 ? `Affected: ${namesText(subjects)}` : undefined;
}

export interface Judgement {
  readonly lasting: readonly Described[];
  isOver(cause: Cause): boolean;
}

/** When this leader has seen each cause. A cause is forgotten when it is over. */
export class Sightings {
  readonly #seen = new Map<string, { cause: Cause; firstMs: number; lastMs: number }>();

  /** `open` are the causes that an earlier leader has reported. Times are monotonic. */
  constructor(open: readonly Cause[], nowMs: number) {
    for (const cause of open) this.#seen.set(cause.Key, { cause, firstMs: nowMs, lastMs: nowMs });
  }

  judge({ causes, mayLast }: Findings, nowMs: number): Judgement {
    const seen = this.#seen;
    for (const cause of causes) {
      seen.set(cause.Key, { cause, firstMs: seen.get(cause.Key)?.firstMs ?? nowMs, lastMs: nowMs });
    }
    for (const [key, one] of seen) {
      const quietMs = isCrash(one.cause) ? CRASH_QUIET_MS : QUIET_MS;
      if (mayLast(one.cause)) one.lastMs = nowMs;
      else if (nowMs - one.lastMs >= quietMs) seen.delete(key);
    }
    return {
      lasting: causes.filter(({ Key }) => nowMs - seen.get(Key)!.firstMs >= HOLD_MS),
      isOver: ({ Key }) => !seen.has(Key),
    };
  }
}
