/** Reads and writes the stored results of probes. */
import { compareText } from "@/src/base/compare_text.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import type { Absence } from "@/src/model/nodes/absence.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { type Check, isProblem, type Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import { CHECKUP, type Checkup, type FoundProblem, keyOf } from "./model/checkup.ts";
import { isReportedByNode } from "./model/kinds.ts";

const MAX_PROBLEMS = 200;
const MAX_TEXT_CHARS = 600;
const SEVERITIES = ["error", "warning", "notice"];

/** The parts of the record to replace. */
export type Results = Partial<Pick<Checkup, "Problems" | "Absent">>;

interface Methods {
  "checkup.store": { args: Results; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "checkup.store"({ tx }, results) {
    if (!needsWrite(tx, results)) return null;
    const old = tx.get("checkup", CHECKUP);
    if (old) tx.update("checkup", { ...old, ...results });
    else tx.create("checkup", { ID: CHECKUP, Problems: [], Absent: [], ...results });
    return null;
  },
};

export const storedResults = (view: View): Required<Results> =>
  view.get("checkup", CHECKUP) ?? { Problems: [], Absent: [] };

/** Whether the results differ from the stored ones. */
export function needsWrite(view: View, results: Results): boolean {
  const stored = storedResults(view);
  return textOf({ ...stored, ...results }) !== textOf(stored);
}

const textOf = ({ Problems, Absent }: Required<Results>): string =>
  JSON.stringify([
    Problems.map((problem) => [keyOf(problem), problem.Severity, problem.Sentence, problem.WayOut]),
    Absent.map(({ NodeID, DownSince, Cause }) => [NodeID, DownSince, Cause]),
  ]);

/** The problems among the checks that no node reports itself, within the record's limits. */
export function toStore(checks: readonly Check[]): FoundProblem[] {
  const problems = checks.filter(isProblem).filter((problem) => !isReportedByNode(problem));
  return worstFirst(problems.map((problem) => ({
    Kind: problem.Kind,
    Severity: problem.Severity,
    Subject: problem.Subject,
    Sentence: problem.Sentence.slice(0, MAX_TEXT_CHARS),
    WayOut: problem.WayOut.slice(0, MAX_TEXT_CHARS),
    Title: problem.Title ?? "",
    ...(problem.Page && { Page: problem.Page }),
    Nodes: problem.Nodes ?? [],
  })));
}

function worstFirst(problems: readonly FoundProblem[]): FoundProblem[] {
  const rank = ({ Severity }: FoundProblem) => SEVERITIES.indexOf(Severity);
  return problems.toSorted((a, b) => rank(a) - rank(b) || compareText(keyOf(a), keyOf(b)))
    .slice(0, MAX_PROBLEMS);
}

/** A problem begins if two rounds in a row find it, and ends if two rounds in a row do not. */
export function confirmed(
  stored: readonly FoundProblem[],
  first: readonly FoundProblem[],
  second: readonly FoundProblem[],
): FoundProblem[] {
  const isIn = (some: readonly FoundProblem[], problem: FoundProblem) =>
    some.some((other) => keyOf(other) === keyOf(problem));
  return worstFirst([
    ...second.filter((problem) => isIn(first, problem) || isIn(stored, problem)),
    ...stored.filter((problem) => isIn(first, problem) && !isIn(second, problem)),
  ]);
}

/** The stored problems. Those of a node that is down or removed cannot be judged now. */
export function foundProblems(view: View): Problem[] {
  const isUp = (name: string) =>
    [...view.nodesNamed(name)].some(({ Status }) => Status.State !== "down");
  return storedResults(view).Problems.filter(({ Nodes }) => Nodes.every(isUp));
}

export const absenceOf = (view: View, { ID, DownSince }: Node): Absence | undefined =>
  storedResults(view).Absent.find((one) => one.NodeID === ID && one.DownSince === DownSince)?.Cause;
