/**
 * Turns changes of the table `volume` into entries in the history of apps: finished moves, and data
 * that other files have replaced.
 */
import { placeOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { appsOf } from "@/src/features/history/model/apps.ts";
import type { News } from "@/src/features/history/model/happening.ts";

/** The history entries that one change of a record causes. */
export function historyEntriesOfData(change: Applied<"volume">, view: View): News[] {
  return [...moveEntries(change, view), ...replacementEntries(change, view)];
}

function moveEntries(change: Applied<"volume">, view: View): News[] {
  const move = change.object.LastMove;
  if (!move || move.ID === change.previous?.LastMove?.ID) return [];
  return [{
    At: move.At,
    Kind: "move",
    ...aboutData(view, change.object.ID),
    ...(move.Problem && { Reason: move.Problem }),
    From: nameOfNode(view, move.From),
    To: nameOfNode(view, move.To),
  }];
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
    const { Apps, Data } = aboutData(view, change.object.ID);
    entries.push({
      At,
      Kind: "changed",
      Apps: [...new Set([...Apps, ...stacks])],
      Data,
      Node: nameOfNode(view, NodeID),
    });
  }
  return entries;
}

/** The fields of an entry that name a volume or folder, and the apps that mount it. */
export function aboutData(view: View, name: string): { Apps: string[]; Data: string } {
  return { Apps: appsOf(servicesMounting(view, name).map(({ Spec }) => Spec)), Data: name };
}
