/** Chooses the problems that a limited account sees. */
import { isNamed } from "../../model/app_words.ts";
import type { AppVerdict } from "../../model/app_verdict.ts";
import { HIDDEN } from "../../model/access/hidden_values.ts";
import { type Person, seesStack } from "../../model/access/person.ts";
import type { Check, ProblemList } from "../../model/problem.ts";
import type { View } from "../../model/view.ts";
import { seenBy, withoutHiddenNames } from "./narrowed_view.ts";

const checksOf = ({ Problems, Fine }: ProblemList): Check[] => [...Problems, ...Fine];

/** A command that has lost a name, such as the proxy's, is not for this person to type. */
export function withoutHiddenStep<A extends Pick<AppVerdict, "Next">>(app: A): A {
  if (!app.Next?.Command.includes(HIDDEN)) return app;
  const { Next: _, ...rest } = app;
  return rest as A;
}

/**
 * The problems come from the whole store, because a hidden object can cause or prevent one. A
 * subject is the person's own if it is checked with the person's stacks, and not without them.
 */
export function ownProblems(
  view: View,
  person: Person | undefined,
  list: (view: View) => ProblemList,
): ProblemList {
  const all = list(view);
  if (!person?.hideOthers) return all;
  const narrowed = list(seenBy(view, person));
  const subjectsIn = (some: ProblemList) => new Set(checksOf(some).map(({ Subject }) => Subject));
  const ofMachines = subjectsIn(list(seenBy(view, { ...person, stacks: [] })));
  const own = subjectsIn(narrowed).difference(ofMachines);
  // Its checks sum up all apps.
  own.delete("cluster");
  // These name no other app, even if one of their words is the name of one.
  const harmless = new Set(checksOf(narrowed).map((check) => JSON.stringify(check)));
  const shown = <C extends Check>(check: C): C =>
    harmless.has(JSON.stringify(check)) ? check : withoutHiddenNames(check, { view, person });
  const Problems = all.Problems
    .filter(({ Kind, Subject }) => Kind === "quorum-lost" || own.has(Subject)).map(shown);
  const apps = (all.Apps ?? []).filter(({ Kind, Name }) =>
    Kind === "stack" && seesStack(person, Name)
  ).map((app) => ({
    ...app,
    Problems: app.Problems.filter((name) => Problems.some((one) => isNamed(one, name))),
  }));
  return {
    ...(narrowed.Recoveries && { Recoveries: narrowed.Recoveries }),
    Problems,
    Apps: withoutHiddenNames(apps, { view, person }).map(withoutHiddenStep),
    Fine: all.Fine.filter(({ Subject }) => own.has(Subject)).map(shown),
  };
}
