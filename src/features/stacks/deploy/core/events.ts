/**
 * Turns the changes of deployments and removals into entries of the cluster's history of events.
 */
import type { Applied, View } from "@/src/model/view.ts";
import type { News } from "@/src/features/history/model/happening.ts";
import { recordId } from "../../records/model/stack.ts";

/**
 * The history's entry for a changed deployment record; empty if its result has not changed. The
 * history calls a stack an "app". A stack's removal (`down`) has such a record too.
 */
export function historyEntriesOfDeployment(
  { object, previous }: Applied<"deployment">,
  view: View,
): News[] {
  const { Result, Reason, Stack } = object;
  if (object.ID === recordId(Stack, "down")) {
    const forRestore = object.IsWayBack && { Data: "a backup" };
    return [{ At: object.UpdatedAt, Kind: "taken-down", Apps: [Stack], ...forRestore }];
  }
  const version = view.get("version", object.ID);
  if (!version || (Result === previous?.Result && Reason === previous.Reason)) return [];
  const { Time: At, Author, Number, Cause } = version;
  const Services = object.Services.filter(({ Changed }) => Changed).map(({ Name }) => Name);
  // Viewers must not see why a version was aborted, so that reason stays in the version.
  const verdict = { Result, ...(Result === "failed" && Reason && { Reason }) };
  if (object.IsWayBack && !Cause) {
    return [{ At, Kind: "deployed", Apps: [Stack], Data: "the checkpoint", Number, ...verdict }];
  }
  const origin = { Author, ...(Cause && { Cause }) };
  return [{ At, Kind: "deployed", Apps: [Stack], ...origin, Number, Services, ...verdict }];
}

/**
 * A `down` removes its services step by step, in an operation.
 * `Count: 0` makes each step continue the history's entry for that `down`, and not add another.
 */
export function removalNews({ object }: Applied<"job">, view: View): News[] {
  if (object.Kind !== "down" || object.Result === "failed") return [];
  const down = view.get("deployment", recordId(object.Stack!, "down"));
  return down ? [{ At: down.UpdatedAt, Kind: "taken-down", Apps: [down.Stack], Count: 0 }] : [];
}
