import type { Applied } from "../../../model/view.ts";
import type { News } from "../../history/model/happening.ts";
import { resultText } from "../model/update.ts";

/** A rollback is in the history as its restore and its deployment. */
export function updateNews({ object: { ID, Last }, previous }: Applied<"update">): News[] {
  if (!Last || Last.ID === previous?.Last?.ID || Last.Outcome === "rolled-back") return [];
  return [{
    At: Last.At,
    Kind: "update",
    Apps: [ID],
    ...(Last.Failure && { Reason: resultText(Last) }),
  }];
}
