import { isFailed, logOf, newestFirst } from "@/src/core/problems/failures.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { humanDuration } from "@/src/base/duration.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { type Check, fine } from "@/src/model/problem.ts";
import { workingScaling } from "@/src/model/services/scaling.ts";
import { awaitedNodes } from "@/src/core/problems/absent_nodes.ts";
import { isUp, withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";
import { causeSuffix } from "@/src/base/errors.ts";

/** `running` is not listed: if a run hangs, the next run is skipped. */
const BAD_RUNS: Readonly<Record<string, string>> = {
  failed: "failed",
  missed: "was missed",
  skipped: "was skipped",
};

/** Figures can be missing for this long after a start of tasks, or before a node counts as down. */
const BLIND_MS = 2 * 60_000;

export const problems = (
  view: View,
  nowMs: number,
): Check[] => [...ofRuns(view, nowMs), ...ofScaling(view, nowMs)];

function* ofScaling(view: View, nowMs: number): Iterable<Check> {
  const isOld = (time: string | undefined) => nowMs - timeMs(time) > BLIND_MS;
  for (const { ID, Spec, Scaling } of view.all("service")) {
    if (Scaling?.State !== "blind" || !isOld(Scaling.CheckedAt) || !workingScaling(Spec)) continue;
    const runs = [...view.tasksOfService(ID)].some(({ Status, RunningAt, NodeID = "" }) =>
      isUp(Status) && isOld(RunningAt) &&
      view.get("node", NodeID)?.Status.State === "ready"
    );
    if (!runs) continue;
    yield {
      Kind: "scaling-blind",
      Severity: "warning",
      Subject: Spec.Name ?? ID,
      Title: "A service does not follow its load",
      Sentence: `it is not scaled, because ${Scaling.Reason}`,
      WayOut: "mend that cause, or choose another target for its scaling",
      Page: `#/service/${ID}`,
    };
  }
}

/** Judges each scheduled service by its last run. */
function ofRuns(view: View, nowMs: number): Check[] {
  return [...view.all("service")].flatMap(({ ID, Spec, Schedule }): Check | [] => {
    if (!Schedule) return [];
    const name = Spec.Name ?? ID;
    if (isStopped(Spec)) return fine(name, "it is stopped, with its schedule");
    const last = Schedule.Runs.findLast(({ State }) => State !== "replaced");
    if (!last) return fine(name, "its first run is not due yet");
    const what = BAD_RUNS[last.State];
    if (what === undefined) return fine(name, `its last run: ${last.State}`);
    const ago = humanDuration(Math.max(0, nowMs - timeMs(last.Until ?? last.Due)));
    const failed = last.State === "failed" ? [...view.tasksOfService(ID)].filter(isFailed) : [];
    return {
      Kind: `run-${last.State}`,
      Severity: "warning",
      Subject: name,
      Title: `A scheduled run ${what}`,
      Sentence: `its last run ${what}${causeSuffix(withoutTaskWord(last.Err ?? ""))} (${ago} ago)`,
      WayOut: `fleet service ps ${shellWord(name)}`,
      Page: `#/service/${ID}`,
      Nodes: awaitedNodes(view.tasksOfService(ID)),
      LogOf: logOf(failed.sort(newestFirst)[0]),
    };
  });
}
