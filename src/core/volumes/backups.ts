import { FleetError } from "../../base/errors.ts";
import { timeMs } from "../../model/meta.ts";
import type { Node } from "../../model/node.ts";
import { isOnNode } from "../../model/task_transitions.ts";
import { clusterOf } from "../../model/view.ts";
import type { View } from "../../model/view.ts";
import { dataNames } from "../../model/task_data.ts";
import type { Volume } from "../../model/volume.ts";
import { backupLabels, stopsForBackup } from "../../model/volume_backup.ts";
import { nextBackupMs } from "./backup_state.ts";
import { tasksWith } from "./listing.ts";
import { nameOfNode } from "./reasons.ts";

/** How long after a failure a scheduled backup is tried again. */
const RETRY_MS = 60 * 60_000;

/**
 * The nodes on which tasks use the volume. Each node has its own data; a global service, for
 * example, uses several nodes. Tasks that are about to start also count, so that a node stays in
 * the list while its task restarts.
 */
export function nodesInUse(view: View, { ID: name, Places }: Volume): string[] {
  const isUsed = (nodeId: string) =>
    [...view.tasksOfNode(nodeId)].some((task) =>
      ["ready", "running"].includes(task.DesiredState) && dataNames(task).includes(name)
    );
  return Places.map(({ NodeID }) => NodeID)
    .filter((id) => view.get("node", id) !== undefined && isUsed(id)).sort();
}

/**
 * Whether tasks use the volume on several nodes. Each of these nodes then has its own backup
 * history.
 */
export const hasOwnHistories = (view: View, volume: Volume): boolean =>
  nodesInUse(view, volume).length > 1;

/**
 * True if retention rules apply to each node's snapshots separately. This is the case if several
 * nodes hold data for the volume, or if a task without a slot (as in a global service) uses the
 * volume. Nodes that are down count too, because their snapshots are the most important to keep.
 */
export function isCountedApart(view: View, { ID: name, Places }: Volume): boolean {
  const known = Places.filter(({ NodeID }) => view.get("node", NodeID) !== undefined);
  return known.length > 1 ||
    known.some(({ NodeID }) =>
      tasksWith(view, NodeID, name).some(({ Slot }) => Slot === undefined)
    );
}

/**
 * The next node to back up in the current round (a scheduled pass over all nodes that use the
 * volume): a node not yet backed up in this round, or a node whose backup failed at least an hour
 * ago.
 */
export function nextInRound(view: View, volume: Volume, nowMs: number): string | undefined {
  const nodes = nodesInUse(view, volume);
  const RoundAt = volume.BackupPlan?.RoundAt;
  if (nodes.length < 2 || RoundAt === undefined) return undefined;
  return nodes.find((id) => {
    const last = volume.Places.find(({ NodeID }) => NodeID === id)?.Backup;
    if (last === undefined || timeMs(last.At) < timeMs(RoundAt)) return true;
    return last.Problem !== undefined && timeMs(last.At) + RETRY_MS <= nowMs;
  });
}

/** Names of the volumes whose backup should start now. */
export function dueBackups(view: View, nowMs: number): string[] {
  if (!clusterOf(view)?.BackupRepository) return [];
  const isDue = (volume: Volume) => {
    const { BackupPlan: plan, LastBackup, Job } = volume;
    if (plan?.Schedule === undefined || Job) return false;
    if (nextInRound(view, volume, nowMs) !== undefined) return true;
    const isRound = plan.RoundAt !== undefined && hasOwnHistories(view, volume);
    const failedMs = isRound || LastBackup?.Problem === undefined
      ? undefined
      : timeMs(LastBackup.At);
    if (failedMs !== undefined && failedMs + RETRY_MS <= nowMs) return true;
    return (nextBackupMs(volume, timeMs(plan.Since)) ?? Infinity) <= nowMs;
  };
  return [...view.all("volume")].filter(isDue).map(({ ID }) => ID).sort();
}

/**
 * The node to back up: `nodeId` if given, otherwise the node on which tasks use the volume or last
 * used it.
 * @throws FleetError invalid if tasks use the volume on several nodes
 * @throws FleetError not-found if the given node lacks the volume, or if no node has it
 */
export function backupNode(view: View, volume: Volume, nodeId?: string): string {
  const places = volume.Places.filter(({ NodeID }) => view.get("node", NodeID) !== undefined)
    .toSorted((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1);
  if (nodeId !== undefined) {
    if (places.some(({ NodeID }) => NodeID === nodeId)) return nodeId;
    throw new FleetError("not-found", `${nameOfNode(view, nodeId)} has no volume ${volume.ID}`);
  }
  const used = places.filter(({ NodeID }) => tasksWith(view, NodeID, volume.ID).length > 0);
  if (used.length > 1) {
    const names = used.map(({ NodeID }) => nameOfNode(view, NodeID)).sort().join(", ");
    throw new FleetError(
      "invalid",
      `tasks use different data of volume ${volume.ID} on ${names}: name one with --node`,
    );
  }
  const [main] = used.length > 0 ? used : places;
  if (main) return main.NodeID;
  throw new FleetError("not-found", `no node has data of volume ${volume.ID}`);
}

/**
 * Chooses the node on which to restore a volume. In order of preference:
 * 1. the node on which tasks use the volume
 * 2. the node that holds the volume's most recently used data
 * 3. any node with access to the backup repository
 * @throws FleetError invalid if there are several candidates or none
 */
export function restoreNode(view: View, name: string): string {
  const isReady = (id: string) => view.get("node", id)?.Status.State === "ready";
  const wanted = [...view.all("task")].filter((task) =>
    task.NodeID !== undefined && isReady(task.NodeID) && isOnNode(task.Status.State) &&
    task.DesiredState === "running" && dataNames(task).includes(name)
  ).map(({ NodeID }) => NodeID!);
  const places = (view.get("volume", name)?.Places ?? []).filter(({ NodeID }) => isReady(NodeID))
    .toSorted((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1).map(({ NodeID }) => NodeID);
  const nodes = nodesForBackups(view);
  const [first, ...others] = new Set(
    wanted.length > 0 ? wanted : places.length > 0 ? places.slice(0, 1) : nodes.map(({ ID }) => ID),
  );
  if (first !== undefined && others.length === 0) return first;
  throw new FleetError("invalid", `name the node that volume ${name} goes to, with --node`);
}

/** Returns the ready nodes that can read and write the backup repository. */
export function nodesForBackups(view: View): Node[] {
  return [...view.all("node")].filter(({ Status, Description }) =>
    Status.State === "ready" && Description?.Volumes !== undefined &&
    Description.Volumes.BackupProblem === undefined
  ).sort((a, b) => a.ID < b.ID ? -1 : 1);
}

/**
 * The backup-related labels of each service whose tasks use the volume on this node, by service
 * name.
 */
export function serviceLabels(
  view: View,
  name: string,
  nodeId: string,
): Record<string, Record<string, string>> {
  const found: Record<string, Record<string, string>> = {};
  for (const task of tasksWith(view, nodeId, name)) {
    const service = view.get("service", task.ServiceID ?? "");
    if (!service) continue;
    found[service.Spec.Name ?? service.ID] = {
      ...backupLabels(service.Spec.Labels ?? {}),
      ...backupLabels(task.Spec.ContainerSpec?.Labels ?? {}),
    };
  }
  return found;
}

/**
 * True if a backup of the volume must stop tasks on the node, because a service's labels ask for
 * that. A task that belongs to no service is never stopped; its container is only paused.
 */
export const hasToStop = (view: View, name: string, nodeId: string): boolean =>
  Object.values(serviceLabels(view, name, nodeId)).some(stopsForBackup);
