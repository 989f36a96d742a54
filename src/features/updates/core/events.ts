/** Turns the end of a safe update or a rollback into an event in the app's history. */
import type { Applied } from "@/src/model/view.ts";
import type { News } from "@/src/features/history/model/happening.ts";
import { withResult } from "@/src/features/stacks/records/model/finding.ts";
import { resultText } from "../job/model/update_texts.ts";

/** The events for one change of a stack's update record. Only a new result is an event. */
export function historyEntriesOfUpdate({ object: record, previous }: Applied<"update">): News[] {
  const result = record.Last;
  if (!result || result.ID === previous?.Last?.ID) return [];
  if (result.Outcome === "rolled-back") {
    return [{ At: result.At, Kind: "restore", Apps: [record.ID], Data: "the checkpoint" }];
  }
  // After an undo, the old version has yet to start, and an empty `NotBack` makes the text say so.
  // If the start fails, its deployment reports that.
  const isStarting = result.Outcome === "undone" && !result.WasDown;
  const shownResult = isStarting ? { ...result, NotBack: {} } : result;
  const unchecked = withResult(result.Findings, "not-checked").map((finding) => finding.Service);
  return [{
    At: result.At,
    Kind: "update",
    Apps: [record.ID],
    ...(result.Failure && { Reason: resultText(shownResult) }),
    ...(unchecked.length > 0 && { Services: unchecked }),
  }];
}
