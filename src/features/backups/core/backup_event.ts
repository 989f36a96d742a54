/** Turns the end of a volume's backup or restore into an event of the cluster's event stream. */
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Applied, ChangeEvent } from "@/src/model/view.ts";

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
