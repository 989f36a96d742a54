/**
 * Turns changes of the tables `volume` and `backup` into entries in the history of apps: finished
 * backups, restores and moves, and data that other files have replaced.
 */
import { placeOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { failureOf } from "@/src/features/backups/save/model/missing_parts.ts";
import { appsOf } from "@/src/features/history/model/apps.ts";
import type { News } from "@/src/features/history/model/happening.ts";

type DataChange = Applied<"backup" | "volume">;

/** The history entries that one change of a record causes. */
export function historyEntriesOfData(change: DataChange, view: View): News[] {
  const jobs = jobEntries(change, view);
  if (change.table !== "volume") return jobs;
  return [...jobs, ...moveEntries(change, view), ...replacementEntries(change, view)];
}

function jobEntries(change: DataChange, view: View): News[] {
  const entries: News[] = [];
  for (const [field, kind] of [["LastBackup", "backup"], ["LastRestore", "restore"]] as const) {
    const result = change.object[field];
    // A stack's job has one entry, not one for each volume.
    if (!result || result.ID === change.previous?.[field]?.ID || "Stack" in result) continue;
    entries.push(entryOf(change, view, kind, result));
  }
  return entries;
}

function moveEntries(change: Applied<"volume">, view: View): News[] {
  const move = change.object.LastMove;
  if (!move || move.ID === change.previous?.LastMove?.ID) return [];
  const entry = entryOf(change, view, "move", move);
  return [{ ...entry, From: nameOfNode(view, move.From), To: nameOfNode(view, move.To) }];
}

/**
 * One entry for each node on which tasks have just gone on with other files under the data's name.
 * `Places` has a record for each node with the data, and its `AnewAt` is the time of that event.
 */
function replacementEntries(change: Applied<"volume">, view: View): News[] {
  const entries: News[] = [];
  for (const { NodeID, AnewAt: At, Users = [] } of change.object.Places) {
    if (!At || At === placeOn(change.previous, NodeID)?.AnewAt) continue;
    // A stack that is down has no services, so the data's users must name it.
    const stacks = Users.flatMap(({ Stack }) => Stack ?? []);
    const Apps = [...new Set([...subjectOf(change, view).Apps, ...stacks])];
    entries.push({
      ...entryOf(change, view, "changed", { At }),
      Apps,
      Node: nameOfNode(view, NodeID),
    });
  }
  return entries;
}

function entryOf(
  change: DataChange,
  view: View,
  Kind: News["Kind"],
  result: Pick<JobResult, "At" | "Problem" | "Missing">,
): News {
  const Reason = failureOf(result);
  return { At: result.At, Kind, ...subjectOf(change, view), ...(Reason && { Reason }) };
}

/** The apps that the entry belongs to. The id of a `backup` record is its stack's name. */
function subjectOf({ table, object }: DataChange, view: View) {
  if (table === "backup") return { Apps: [object.ID] };
  return {
    Apps: appsOf(servicesMounting(view, object.ID).map(({ Spec }) => Spec)),
    Data: object.ID,
  };
}
