import { nodeChecks } from "./nodes.ts";
import { recoveries } from "./recoveries.ts";
import { serviceChecks, type WaysBack } from "./services.ts";
import type { View } from "../../model/view.ts";
import {
  managerCounts,
  type Managers,
  quorumCheck,
  silentNodeIds,
} from "../../model/cluster/tolerance.ts";
import type { AppVerdict } from "../../model/app_verdict.ts";
import type { Figure } from "../../model/metrics/figure.ts";
import type { Check, Notice, Problem, ProblemList, Recovery } from "../../model/problem.ts";
import { addressChecks } from "./addresses.ts";
import { carriedRuleChecks, publicPortChecks } from "./public_ports.ts";
import { versionChecks } from "./versions.ts";
import type { Absence } from "../../model/nodes/absence.ts";
import type { Node } from "../../model/nodes/node.ts";

/** What a feature tells about its own state. */
export interface WatchedFeature extends WaysBack {
  problems?(view: View, nowMs: number): Iterable<Check>;
  /** Problems that are listed only if none of the `others` tells the same. */
  lastProblems?(view: View, others: readonly Problem[]): Iterable<Problem>;
  /** The names of stacks whose trouble concerns nobody. No other subject contains such a name. */
  silentStacks?(view: View): readonly string[];
  /** Decides what the whole list means for each app. */
  judgeApps?(
    view: View,
    problems: readonly Problem[],
    moment: { readonly nowMs: number; readonly silentIds: ReadonlySet<string> },
  ): AppVerdict[];
  /** A summary of the news after `sinceMs`. Undefined if there are none, or more will follow soon. */
  notice?(view: View, sinceMs: number, nowMs: number): Notice | undefined;
  /** Why a node is down, if probes have found that out. */
  absenceOf?(view: View, node: Node): Absence | undefined;
  readonly figures?: readonly Figure[];
}

/** Why a node is down, if a feature has found that out. */
export function knownAbsence(view: View, node: Node): Absence | undefined {
  const features: readonly WatchedFeature[] = view.features;
  return features.map((one) => one.absenceOf?.(view, node)).find(Boolean);
}

/** What is wrong now: first with managers and nodes, then with features, then with services. */
export function listProblems(view: View, nowMs: number, managers: Managers): ProblemList {
  const features: readonly WatchedFeature[] = view.features;
  const absenceOf = (node: Node) => knownAbsence(view, node);
  const silent = features.flatMap((one) => one.silentStacks?.(view) ?? []);
  const isTold = ({ Subject }: Check) => !silent.some((stack) => Subject.includes(stack));
  const checks = [
    [quorumCheck(managerCounts(managers))],
    [
      ...nodeChecks(view, { ...managers, absenceOf }, nowMs),
      ...versionChecks(view),
      ...addressChecks(view),
      ...publicPortChecks(view),
      ...carriedRuleChecks(view),
    ],
    ...features.map((feature) => feature.problems?.(view, nowMs) ?? []),
    // The result of a one-off container is its client's business.
    [...view.all("service")].filter(({ OneOff }) => !OneOff).flatMap((
      service,
    ) => [...serviceChecks(view, service, nowMs)]),
  ].flatMap((some) =>
    [...some].filter(isTold).sort((a, b) => +(a.Subject > b.Subject) - +(a.Subject < b.Subject))
  );
  const problems = checks.filter((check): check is Problem => "Kind" in check);
  const found = [
    ...problems,
    ...features.flatMap((one) => [...one.lastProblems?.(view, problems) ?? []]).filter(isTold),
  ];
  const hasLeader = !managers.stale;
  const Problems = hasLeader ? found : found.map(withoutChanges);
  const moment = { nowMs, silentIds: silentNodeIds(managers) };
  const Apps = features.flatMap((one) => one.judgeApps?.(view, Problems, moment) ?? []);
  // An app that is about to fail over by itself needs no way out.
  const isWaiting = ({ ID }: Recovery) =>
    !Apps.some(({ Kind, Name, Takeover }) => Takeover && ID === `${Kind}/${Name}`);
  const Recoveries = hasLeader ? recoveries(view, nowMs).filter(isWaiting) : [];
  return {
    ...(Recoveries.length > 0 ? { Recoveries } : {}),
    Problems,
    Apps,
    Fine: checks.filter((check) => !("Kind" in check)),
  };
}

/** Keeps only the actions that show something, because every change needs a leader. */
function withoutChanges(problem: Problem): Problem {
  const Actions = problem.Actions?.filter(({ Role }) => Role === "viewer");
  return Actions ? { ...problem, Actions } : problem;
}
