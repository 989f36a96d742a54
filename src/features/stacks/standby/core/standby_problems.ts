/**
 * The problems of apps whose standby is not ready, for `fleet doctor`, the dashboard and
 * notifications. Late copies of a ready standby are among the problems of volumes.
 */
import { DOCTOR } from "@/src/model/app_words.ts";
import { copiedSets } from "@/src/core/data/failover/copied_sets.ts";
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";
import { failoverText, obstacleWords, preparingText } from "@/src/model/stacks/standby_words.ts";
import type { View } from "@/src/model/view.ts";

/** The names of the stacks with a standby, sorted. */
export const appsWithStandby = (view: View): string[] =>
  [...view.all("stack")].filter(({ Standby }) => Standby).map(({ ID }) => ID).sort();

export function standbyProblems(view: View, nowMs: number): Problem[] {
  const apps = appsWithStandby(view);
  const sets = apps.length > 0 ? copiedSets(view) : [];
  return apps.flatMap((app) => problemOf(app, standbyState(view, app, nowMs, sets)) ?? []);
}

function problemOf(app: string, state: StandbyState): Problem | undefined {
  const common = { Kind: "standby", Subject: `stack ${app}`, Title: "A standby is not ready" };
  if (state.State === "preparing") {
    const WayOut = `fleet stack standby ${app}`;
    return { ...common, Severity: "notice", Sentence: preparingText(app, state), WayOut };
  }
  if (state.State === "ready" && state.Failover.Kind === "only-manager") {
    const WayOut = `fleet node promote ${state.Node}`;
    return { ...common, Severity: "warning", Sentence: failoverText(app, state), WayOut };
  }
  if (state.State !== "prevented") return undefined;
  const reasons = state.Reasons.map((reason) => obstacleWords(app, reason));
  // The loss of these nodes is a problem of its own, which then explains this one.
  const Nodes = state.Reasons.flatMap((reason) =>
    reason.Kind === "node-unavailable" || reason.Kind === "never-copied" ||
      reason.Kind === "updating"
      ? reason.Node
      : []
  );
  const { WayOut: first } = reasons[0]!;
  // The doctor prints this problem, beside the machine's own problems.
  const way = first === DOCTOR ? "mend that cause" : first;
  return {
    ...common,
    Severity: "warning",
    Sentence: `its standby is not ready: ${reasons.map(({ Sentence }) => Sentence).join("; ")}`,
    WayOut: `${way}, or fleet stack standby --off ${app}`,
    ...(Nodes.length === reasons.length && { Nodes }),
  };
}
