/** Turns finished backups and restores into entries in the history of apps. */
import { aboutData } from "@/src/features/volumes/core/events.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { News } from "@/src/features/history/model/happening.ts";
import { failureOf } from "../records/model/missing_parts.ts";

/** The history entries that one change of a stack's or a volume's record causes. */
export function historyEntriesOfJobs(change: Applied<"backup" | "volume">, view: View): News[] {
  const { table, object, previous } = change;
  const entries: News[] = [];
  for (const [field, Kind] of [["LastBackup", "backup"], ["LastRestore", "restore"]] as const) {
    const result = object[field];
    // A stack's job has one entry, not one for each volume.
    if (!result || result.ID === previous?.[field]?.ID || "Stack" in result) continue;
    // The id of a `backup` record is its stack's name.
    const about = table === "backup" ? { Apps: [object.ID] } : aboutData(view, object.ID);
    const Reason = failureOf(result);
    entries.push({ At: result.At, Kind, ...about, ...(Reason && { Reason }) });
  }
  return entries;
}
