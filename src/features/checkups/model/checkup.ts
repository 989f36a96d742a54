/** What the probes have found, as the cluster stores it, and how it joins the list of problems. */
import { type Infer, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import { ABSENCES } from "@/src/model/nodes/absence.ts";
import { type Check, isProblem, type Problem, type ProblemList } from "@/src/model/problem.ts";

/** The id of the table's only record. */
export const CHECKUP = "cluster";

const FoundProblem = obj({
  Kind: str,
  Severity: oneOf(["error", "warning", "notice"]),
  Subject: str,
  Sentence: str,
  WayOut: str,
  Title: str,
  Page: opt(str),
  /** The names of the nodes that the problem is about. */
  Nodes: list(str),
});
export type FoundProblem = Infer<typeof FoundProblem>;

/** Why a node is down. It holds for the outage that began at `DownSince`. */
const AbsentNode = obj({ NodeID: str, DownSince: str, Cause: oneOf(ABSENCES) });
export type AbsentNode = Infer<typeof AbsentNode>;

export const Checkup = obj({
  ...metaFields,
  Problems: list(FoundProblem),
  Absent: list(AbsentNode),
});
export type Checkup = Infer<typeof Checkup>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    checkup: Checkup;
  }
}

export const keyOf = ({ Kind, Subject }: Pick<Problem, "Kind" | "Subject">): string =>
  `${Kind} ${Subject}`;

/** A node's own report of these can be a minute old, and each round of probes judges them anew. */
const ALWAYS_PROBED = ["node-network", "disk-low", "disk-full", "engine-half-frozen"];

/** The list with the results of fresh probes, which replace its problems of that kind and subject. */
export function withFreshChecks(listed: ProblemList, checks: readonly Check[]): ProblemList {
  const fresh = checks.filter(isProblem);
  const replaced = new Set(fresh.map(keyOf));
  const stays = (problem: Problem) =>
    !replaced.has(keyOf(problem)) && !ALWAYS_PROBED.includes(problem.Kind);
  return {
    ...listed,
    Problems: [...listed.Problems.filter(stays), ...fresh],
    Fine: [...listed.Fine, ...checks.filter((check) => !isProblem(check))],
  };
}
