/**
 * Turns finished backups and restores into events of the cluster, and into entries in the history
 * of apps.
 */
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Applied, ChangeEvent, View } from "@/src/model/view.ts";
import { aboutData } from "@/src/features/volumes/core/events.ts";
import type { News } from "@/src/features/history/model/happening.ts";
import { failureOf } from "../records/model/missing_parts.ts";

/** The event for a finished backup or restore of a volume; undefined for any other change. */
export function backupEvent({ object, previous }: Applied<"volume">): ChangeEvent | undefined {
  if (isNew(object.LastBackup, previous?.LastBackup)) {
    return eventOf("backup", object.LastBackup, object);
  }
  if (isNew(object.LastRestore, previous?.LastRestore)) {
    return eventOf("restore", object.LastRestore, object);
  }
  return undefined;
}

/** A volume keeps the result of its last job of each kind, so another id means that one has ended. */
function isNew(result: JobResult | undefined, before: JobResult | undefined): result is JobResult {
  return result !== undefined && result.ID !== before?.ID;
}

function eventOf(kind: "backup" | "restore", result: JobResult, volume: Volume): ChangeEvent {
  const { NodeID, Problem, Snapshot } = result;
  return {
    action: Problem === undefined ? kind : `${kind}_failed`,
    ms: timeMs(volume.UpdatedAt),
    attributes: {
      name: volume.ID,
      ...(NodeID === "" ? {} : { node: NodeID }),
      ...(Snapshot === undefined ? {} : { snapshot: Snapshot }),
      ...(Problem === undefined ? {} : { error: Problem }),
    },
  };
}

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
