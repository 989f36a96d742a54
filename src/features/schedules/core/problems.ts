import { isFailed, logOf, newestFirst } from "../../../core/problems/failures.ts";
import { shellWord } from "../../../base/shell_words.ts";
import { humanDuration } from "../../../base/duration.ts";
import { timeMs } from "../../../model/meta.ts";
import type { View } from "../../../model/view.ts";
import { isStopped } from "../../../model/stopped.ts";
import { fine } from "../../../model/problem.ts";
import type { Check } from "../../../model/problem.ts";

/** `running` is not listed: if a run hangs, the next run is skipped. */
const BAD_RUNS: Readonly<Record<string, string>> = {
  failed: "failed",
  missed: "was missed",
  skipped: "was skipped",
};

/** Judges each scheduled service by its last run. */
export function problems(view: View, nowMs: number): Check[] {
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
      Sentence: `its last run ${what}: ${last.Err} (${ago} ago)`,
      WayOut: `fleet service ps ${shellWord(name)}`,
      Page: `#/service/${ID}`,
      LogOf: logOf(failed.sort(newestFirst)[0]),
    };
  });
}
