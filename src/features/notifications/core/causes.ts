/** Reduces the list of problems to their causes. */
import { ENGINE_GONE } from "../../../base/fault_kinds.ts";
import { printableSentence } from "../../../base/printable.ts";
import type { Problem } from "../../../model/problem.ts";
import type { View } from "../../../model/view.ts";
import type { Cause, News } from "../model/channel.ts";
import { shortened } from "./message.ts";

const MAX_NAME_CHARS = 150;
const MAX_SENTENCE_CHARS = 500;
const NAMED_EFFECTS = 5;

const LOST = ["node-down", "node-silent", "node-unknown", ...ENGINE_GONE, "manager-unreachable"];
const FAILING = ["tasks-fail", "image-missing", "update-paused", "tasks-missing"];
const WAITING = ["data-wait", "node-wait"];
const RUNS = ["run-failed", "run-missed", "run-skipped"];
const DEPLOYMENTS = ["deployment-failed", "repo-stack"];
/** One cause can pass through the kinds of a family, and lasts while it is only a notice. */
const FAMILIES = [LOST, FAILING, WAITING, RUNS, DEPLOYMENTS, ["domain-port"]];

export type Described = Cause & Pick<News, "Text" | "WayOut">;

export interface Findings {
  readonly causes: readonly Described[];
  /** Whether an earlier cause is still there, or cannot be judged now. */
  mayLast(cause: Cause): boolean;
}

const familyOf = (kind: string) => FAMILIES.find((kinds) => kinds.includes(kind));

/** Channels store the keys of open causes, so a path keeps the prefix that 0.5.0 has given it. */
function keyOf({ Kind, Subject }: Problem): string {
  const subject = Subject.startsWith("/") ? `folder ${Subject}` : Subject;
  return `${familyOf(Kind)?.[0] ?? Kind} ${subject}`;
}

export const isCrash = ({ Kind }: Cause): boolean => Kind === "tasks-fail";

export function findCauses(view: View, problems: readonly Problem[]): Findings {
  const serious = problems.filter(({ Severity }) => Severity !== "notice");
  const lost = problems.filter(({ Kind }) => LOST.includes(Kind));
  // A drained node that is off gets no message, so what it causes needs a message of its own.
  const reported = lost.filter(({ Kind, Severity }) =>
    Severity !== "notice" || Kind === "node-unknown"
  );
  const failing = serious.filter(({ Kind }) => FAILING.includes(Kind) || WAITING.includes(Kind));
  const effects = Map.groupBy(serious, (problem) => {
    // A run is skipped while the run before it waits.
    const wait = problem.Kind === "run-skipped" &&
      failing.find(({ Kind, Subject }) => WAITING.includes(Kind) && Subject === problem.Subject);
    const { Nodes, Services } = wait || problem;
    return reported.find(({ Subject }) => Nodes?.includes(Subject)) ??
      failing.find(({ Subject }) => Services?.includes(Subject));
  });
  const roots = [...Map.groupBy(effects.get(undefined) ?? [], keyOf).values()];
  const listed = new Set([...serious, ...problems.filter(({ Kind }) => familyOf(Kind))].map(keyOf));
  return {
    causes: roots.map(([root]) => described(root!, effects.get(root) ?? [])),
    mayLast: ({ Key, Kind, Subject }) =>
      listed.has(Key) ||
      // The list omits the other problems of a lost node, and a failed run during the next run.
      lost.some((node) => node.Subject === Subject) ||
      (RUNS.includes(Kind) &&
        view.byName("service", Subject)?.Schedule?.Runs.at(-1)?.State === "running"),
  };
}

function described(problem: Problem, effects: readonly Problem[]): Described {
  const line = (text: string, most = MAX_SENTENCE_CHARS) =>
    shortened(printableSentence(text), most);
  const subjects = [...new Set(effects.map(({ Subject }) => Subject))];
  const more = subjects.length > NAMED_EFFECTS
    ? ` and ${subjects.length - NAMED_EFFECTS} more`
    : "";
  const affected = `Affected: ${line(subjects.slice(0, NAMED_EFFECTS).join(", "))}${more}`;
  const lastLine = problem.Log?.at(-1);
  const log = lastLine ? `\nIts log ends: ${line(lastLine)}` : "";
  return {
    Key: keyOf(problem),
    Kind: problem.Kind,
    Severity: problem.Severity,
    Subject: line(problem.Subject, MAX_NAME_CHARS),
    Title: problem.Title ?? "Needs attention",
    Text: line(problem.Sentence) + log + (subjects.length > 0 ? `\n${affected}` : ""),
    WayOut: line(problem.WayOut),
  };
}
