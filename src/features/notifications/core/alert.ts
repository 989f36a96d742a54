/** Tells a cause as what has happened to people's apps, with the one command that helps. */
import {
  hasOutage,
  headlineOf,
  isAboutApp,
  isNamed,
  namesText,
  visitorsText,
} from "@/src/model/app_words.ts";
import type { AppVerdict, NextStep } from "@/src/model/app_verdict.ts";
import type { Problem } from "@/src/model/problem.ts";

export interface Alert {
  /** Absent if the cause concerns no app. */
  readonly headline: string | undefined;
  /** The names of the apps that the cause keeps from their visitors. */
  readonly stricken: readonly string[];
  readonly visitors: string | undefined;
  readonly next: NextStep | undefined;
}

const EACH_APP: NextStep = { Aim: "To see what helps each app", Command: "fleet status" };

/** @param effects the problems that follow from `root` */
export function alertOf(
  root: Problem,
  effects: readonly Problem[],
  verdicts: readonly AppVerdict[],
): Alert {
  const problems = [root, ...effects];
  const stricken = verdicts.filter((app) => problems.some((one) => explainsOutage(one, app)));
  if (stricken.length > 0) {
    return {
      headline: headlineOf(stricken),
      stricken: stricken.map(({ Name }) => Name),
      visitors: visitorsText(stricken),
      next: stepForOutage(root, stricken),
    };
  }
  const apps = verdicts.filter((app) => isAboutApp(app, root));
  // The outage of these apps has another cause, and so another message.
  const subject = apps.some(hasOutage) ? apps.map(({ Name }) => Name).join(", ") : headlineOf(apps);
  const headline = apps.length > 0 ? `${subject}: ${root.Title ?? "Needs attention"}` : undefined;
  return { headline, stricken: [], visitors: undefined, next: root.Next };
}

/** The title for the end of a cause that had kept the apps `names` from their visitors. */
export function allClearOf(names: readonly string[], verdicts: readonly AppVerdict[]): string {
  const apps = verdicts.filter(({ Name }) => names.includes(Name));
  if (apps.length === 0) return `${namesText(names)} ${names.length > 1 ? "are" : "is"} removed`;
  const back = apps.filter(({ State }) => State === "running").map(({ Name }) => Name);
  const others = headlineOf(apps.filter(({ State }) => State !== "running"));
  if (back.length === 0) return `One problem is over, and ${others}`;
  const good = `${namesText(back)} ${back.length > 1 ? "are" : "is"} back`;
  return others ? `${good}; ${others}` : good;
}

function explainsOutage(problem: Problem, app: AppVerdict): boolean {
  if (!hasOutage(app) || !isAboutApp(app, problem)) return false;
  return problem.IsDown === true || isNamed(problem, app.Problems[0]!);
}

function stepForOutage(root: Problem, apps: readonly AppVerdict[]): NextStep | undefined {
  const steps = apps.filter(({ Problems }) => isNamed(root, Problems[0]!))
    .flatMap(({ Next }) => Next ?? []);
  const commands = new Set(steps.map(({ Command }) => Command));
  return commands.size > 1 ? EACH_APP : steps[0] ?? root.Next;
}
