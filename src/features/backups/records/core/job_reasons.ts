/**
 * Writes and reads the `Reason` of a job's result, which says in typed form why a backup or a check
 * has failed. The advice that people get depends on it.
 */
import { managerBelow } from "@/src/model/levels.ts";
import type { View } from "@/src/model/view.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";

/** The field `Reason` of a result. It is empty while an older manager would drop the field. */
export const reasonField = (view: View, Reason: JobResult["Reason"]): Pick<JobResult, "Reason"> =>
  Reason && !managerBelow(view, "volumes", 3) ? { Reason } : {};

export const reasonOf = (result: JobResult | undefined): JobResult["Reason"] =>
  result?.Reason ?? reasonBeforeLevel3(result?.Problem ?? "");

/**
 * Derives the reason from the error text, because fleet 0.2.0 stores no `Reason`. Without this, a
 * damaged backup would count as good, and the advice would be to back up empty data.
 */
function reasonBeforeLevel3(problem: string): JobResult["Reason"] {
  if (/^snapshot \w+ cannot be read/.test(problem)) return "unread";
  return problem.includes("fleet volume restore") ? "other-data" : undefined;
}
