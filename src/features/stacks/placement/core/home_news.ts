/** The entries in an app's history that say when it has left its home, and when it is back. */
import { keepsData } from "@/src/core/data/location/project_data.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { causeOfArrival, homeNodeOf } from "@/src/core/scheduler/away.ts";
import { mayHaveOwnWrites } from "@/src/core/scheduler/homecoming.ts";
import { isAllowedOn } from "@/src/core/scheduler/project_home.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import type { Away } from "@/src/model/stacks/project_home.ts";
import type { Applied, View } from "@/src/model/view.ts";
import type { News } from "@/src/features/history/model/happening.ts";

export function homeNews({ object, previous }: Applied<"stack">, view: View): News[] {
  const now = object.Home;
  const before = previous?.Home;
  if (!now || !before) return [];
  const entry = { At: object.UpdatedAt, Apps: [object.ID], Node: nameOfNode(view, now.NodeID) };
  if (!now.Away) return before.Away ? [{ ...entry, Kind: "at-home" }] : [];
  if (now.NodeID === before.NodeID) return [];
  const From = now.Away.HomeName ?? nameOfNode(view, now.Away.HomeID);
  const Kind = kindOfAbsence(view, object.ID, now.Away);
  // `Away.Cause` stays `loss` through later drains, so it does not tell why the app has moved now.
  const cause = causeOfArrival(view, object.ID, { from: before.NodeID, to: now.NodeID });
  const hasMovedOn = Kind === "away-failover" && before.Away !== undefined && cause === "drain";
  return [{ ...entry, Kind: hasMovedOn ? "away-further" : Kind, From }];
}

function kindOfAbsence(view: View, app: string, away: Away): News["Kind"] {
  if (away.Cause === "drain") return "away-drain";
  if (!mayHaveOwnWrites(view, app, away)) return "away-loss";
  const home = homeNodeOf(view, away);
  // Data that begins on the new node keeps the app there too, although it has no record yet.
  const hasData = servicesOfProject(view, app)
    .filter((service) => !home || isAllowedOn(service, home))
    .some((service) => keepsData(view, service));
  return hasData ? "away-failover" : "away-loss";
}
