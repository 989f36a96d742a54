import { nameOfNode } from "../../../core/data/reasons.ts";
import { servicesMounting } from "../../../model/relations.ts";
import type { Applied, View } from "../../../model/view.ts";
import { appsOf } from "../../history/model/apps.ts";
import type { News } from "../../history/model/happening.ts";

/** The entries of backups, restores and moves in the history of apps. */
export function dataNews(change: Applied<"backup" | "volume">, view: View): News[] {
  const { object, previous } = change;
  const own = () =>
    change.table === "backup" ? { Apps: [object.ID] } : {
      Apps: appsOf(servicesMounting(view, object.ID).map(({ Spec }) => Spec)),
      Data: object.ID,
    };
  const news = (Kind: News["Kind"], { At, Problem }: { At: string; Problem?: string }): News => (
    { At, Kind, ...own(), ...(Problem && { Reason: Problem }) }
  );
  const all: News[] = [];
  for (const [field, kind] of [["LastBackup", "backup"], ["LastRestore", "restore"]] as const) {
    const result = object[field];
    // A stack's job has one entry, not one for each volume.
    if (!result || result.ID === previous?.[field]?.ID || "Stack" in result) continue;
    all.push(news(kind, result));
  }
  const move = change.table === "volume" && change.object.LastMove;
  if (move && move.ID !== change.previous?.LastMove?.ID) {
    const [From, To] = [nameOfNode(view, move.From), nameOfNode(view, move.To)];
    all.push({ ...news("move", move), From, To });
  }
  return all;
}
