/** Keeps a project's home while the project is away. Only a person changes the home. */
import type { Volume } from "../../model/data/volume.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import { isAwaited, type Node, nodeName } from "../../model/nodes/node.ts";
import type { Away, Outages, ProjectHome } from "../../model/stacks/project_home.ts";
import type { View } from "../../model/view.ts";
import { placeOn } from "../data/location/places.ts";
import { projectData } from "../data/location/project_data.ts";
import { isAvailable } from "./filters.ts";

/** The count of a home's losses begins again after this long without one. */
const LOSSES_COUNT_MS = 24 * 3_600_000;
/** The same for its shutdowns. It is shorter, so that nightly reboots do not add up. */
const SHUTDOWNS_COUNT_MS = 2 * 3_600_000;

/** What has brought a project to another node. */
export type ArrivalCause = Away["Cause"] | "person";

interface Arrival {
  readonly nodeId: string;
  readonly cause: ArrivalCause;
  readonly nowMs: number;
}

/** The record of a project that runs on the node `nodeId` from now on. */
export function arrivedOn(
  view: View,
  stored: ProjectHome | undefined,
  { nodeId, cause, nowMs }: Arrival,
): ProjectHome {
  if (!stored) return { NodeID: nodeId };
  const { Away: away, Losses, Shutdowns } = stored;
  const sameHome = { NodeID: nodeId, ...(Losses && { Losses }), ...(Shutdowns && { Shutdowns }) };
  if (nodeId === (away?.HomeID ?? stored.NodeID)) return sameHome;
  const isNamesake = away !== undefined && nodeId === homeNodeOf(view, away)?.ID;
  if (isNamesake || cause === "person") return { NodeID: nodeId };
  // After a failover, the home may have writes that no other node has. A drain does not change that.
  if (away) return { ...sameHome, Away: cause === "loss" ? { ...away, Cause: cause } : away };

  const home = view.get("node", stored.NodeID);
  // A person has removed the home before the project left it, so there is nothing to return to.
  if (!home) return { NodeID: nodeId };
  const Away = { HomeID: home.ID, HomeName: nodeName(home), Cause: cause, Since: timeText(nowMs) };
  if (cause === "loss") return withOutage({ ...sameHome, Away }, home, nowMs);
  return { ...sameHome, Away: isAvailable({ node: home }) ? { ...Away, AwaitsDrain: true } : Away };
}

/** Why a project's services have left a node that takes no tasks. */
export const causeOfLeaving = (node: Node | undefined): Away["Cause"] =>
  (node?.Spec.Availability ?? "active") === "active" ? "loss" : "drain";

/** What has brought a project from one node to another, as the records of its data tell it. */
export function causeOfArrival(
  view: View,
  project: string,
  { from, to }: { readonly from: string; readonly to: string },
): ArrivalCause {
  const byData = causeByData(view, project, to);
  if (byData) return byData;
  // No data was brought there. If the old node still takes tasks, the file has asked for the change.
  const left = view.get("node", from);
  return left && isAvailable({ node: left }) ? "person" : causeOfLeaving(left);
}

export const isBroughtByPerson = (view: View, project: string, nodeId: string): boolean =>
  causeByData(view, project, nodeId) === "person";

/** Undefined if none of the project's data was brought to the node. */
function causeByData(view: View, project: string, to: string): ArrivalCause | undefined {
  const causes = projectData(view, project)
    .filter(({ nodeId }) => nodeId === to)
    .flatMap(({ name }) => causeOfData(view.get("volume", name)!, to) ?? []);
  return (["loss", "person", "drain"] as const).find((cause) => causes.includes(cause));
}

/** The latest of the failover, the move and the restore that have put the data on the node. */
function causeOfData(volume: Volume, nodeId: string): ArrivalCause | undefined {
  const { LastMove: move, LastRestore: restore } = volume;
  const copy = placeOn(volume, nodeId)?.FromCopy;
  const events: { at: string; cause: ArrivalCause }[] = [];
  if (copy) events.push({ at: copy.At, cause: "loss" });
  if (move?.To === nodeId && move.Problem === undefined) {
    events.push({ at: move.At, cause: move.Cause === "drain" ? "drain" : "person" });
  }
  if (restore?.NodeID === nodeId && restore.Problem === undefined) {
    events.push({ at: restore.At, cause: "person" });
  }
  return events.sort((a, b) => timeMs(a.at) - timeMs(b.at)).at(-1)?.cause;
}

/**
 * The home of a project that is away; undefined if it was removed. A machine that has joined under
 * the home's name takes the place of a home that is down or removed.
 */
export function homeNodeOf(view: View, { HomeID, HomeName = "" }: Away): Node | undefined {
  const home = view.get("node", HomeID);
  if (home && home.Status.State !== "down") return home;
  return [...view.nodesNamed(HomeName)].find(({ Status }) => Status.State === "ready") ?? home;
}

/**
 * Notes since when the home of a project that is away takes tasks again, and counts its outages.
 * Returns `stored` itself if nothing changes.
 */
export function withStateOfHome(view: View, stored: ProjectHome, nowMs: number): ProjectHome {
  const away = stored.Away;
  const home = away && homeNodeOf(view, away);
  if (!away || (home && isAwaited(home))) return stored;
  const { BackSince, AwaitsDrain, ...absence } = away;
  if (home && home.ID !== away.HomeID) {
    // A new machine has taken the home's name. The outages were the old machine's.
    const { Away: _away, Losses: _losses, Shutdowns: _shutdowns, ...atHome } = stored;
    return home.ID === stored.NodeID
      ? atHome
      : { ...atHome, Away: { ...absence, HomeID: home.ID } };
  }
  if (home && isAvailable({ node: home })) {
    if (BackSince || AwaitsDrain) return stored;
    return { ...stored, Away: { ...absence, BackSince: timeText(nowMs) } };
  }
  if (!BackSince && !AwaitsDrain) return stored;
  const waiting = { ...stored, Away: absence };
  return causeOfLeaving(home) === "loss" ? withOutage(waiting, home, nowMs) : waiting;
}

function withOutage(stored: ProjectHome, home: Node | undefined, nowMs: number): ProjectHome {
  if (home?.Stopping === "shutdown") {
    return { ...stored, Shutdowns: oneMore(stored.Shutdowns, SHUTDOWNS_COUNT_MS, nowMs) };
  }
  return { ...stored, Losses: oneMore(stored.Losses, LOSSES_COUNT_MS, nowMs) };
}

function oneMore(outages: Outages | undefined, countMs: number, nowMs: number): Outages {
  const earlier = outages && nowMs - timeMs(outages.LastAt) < countMs ? outages.Count : 0;
  return { Count: earlier + 1, LastAt: timeText(nowMs) };
}
