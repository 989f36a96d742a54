/**
 * Asks nodes whether their disks have room for a restore, a recovery, a failover or a move, so that
 * the plan can warn or refuse. Nothing changes here, and each job checks again before tasks stop.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink, SELF } from "@/src/api/node_answer.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { knowsCall } from "@/src/model/calls/node_call.ts";
import { isBelowFloor } from "@/src/model/cluster/floor.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { timeText } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { type RestoredPart, restoreShares } from "../core/restore_shares.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { BACKUP_CALLS } from "../../model/backup_calls.ts";
import type { RepositoryAccess } from "../../repository/model/backup_repository.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/model/data_calls.ts";
import { roomPlan } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { planRoom } from "@/src/features/volumes/replace/calls/plan_room.ts";
import type { PlannedRestore } from "../../model/snapshot.ts";
import type { StackPart } from "../../model/stack_backup.ts";
import type { View } from "@/src/model/view.ts";

type DataOnNode = Pick<StackPart, "Name" | "NodeID">;

/** The warnings and problems about room for the restore of these volumes and folders. */
export async function roomForRestore(
  backend: Backend,
  parts: readonly RestoredPart[],
  signal: AbortSignal,
) {
  // A "share" is the request for one node's data. A dry run needs a start time, but stores none.
  const { value: shares } = await backend.read(
    (view) =>
      restoreShares(view, parts, { StartedAt: timeText(Date.now()) }).map((share) => ({
        ...share,
        node: view.get("node", share.nodeId),
      })),
    signal,
  );
  return await planRoom(nodeLink(backend), shares, signal);
}

/** Adds the warnings about room to each restore. `problems` has the reasons why it cannot run. */
export async function withRoom(
  backend: Backend,
  restores: readonly PlannedRestore[],
  signal: AbortSignal,
) {
  const checked: { restore: PlannedRestore; problems: readonly string[] }[] = [];
  for (const restore of restores) {
    const parts = restore.Parts.map((part) => ({ ...part, NodeID: restore.NodeID }));
    const { Problems: problems, ...room } = await roomForRestore(backend, parts, signal);
    checked.push({
      restore: { ...restore, ...room, Warnings: [...restore.Warnings, ...room.Warnings] },
      problems,
    });
  }
  return checked;
}

/** Warnings about the newest backups of all data on this machine, which is in no cluster yet. */
export async function roomForRecovery(
  backend: Backend,
  access: RepositoryAccess,
  signal: AbortSignal,
): Promise<string[]> {
  const link = nodeLink(backend);
  // `sets` includes the snapshots that hold several volumes.
  const wanted = { access, sets: true, newest: true };
  const snapshots = await callNode(link, SELF, BACKUP_CALLS["backup-list"], wanted, { signal });
  // A `Foreign` snapshot was made by another cluster that uses the same repository.
  const ownSnapshots = snapshots.filter((snapshot) => !snapshot.Foreign);
  const newestFirstByName = Map.groupBy(ownSnapshots, (snapshot) => snapshot.Volume);
  const parts = [...newestFirstByName].map(([name, group]) => ({ name, version: group[0]!.ID }));
  const request = { at: timeText(Date.now()), source: "repository", access, parts } as const;
  const call = BACKUP_CALLS["data-replace"];
  try {
    const results = await callNode(link, SELF, call, { step: "plan", request }, { signal });
    // `Overwrites` is a sentence on the old files that would have to be deleted for lack of room.
    const { Warnings, Overwrites } = roomPlan(results);
    return Warnings.concat(Overwrites ? `${Overwrites}: make room, or add --overwrite` : []);
  } catch (error) {
    return [`this machine cannot take all data of the repository: ${messageOf(error)}`];
  }
}

/**
 * Checks that a node can put its standby copies in place. This runs before a failover, because a
 * failover cannot be cancelled.
 * @throws FleetError invalid if the copies do not fit their disks
 */
export async function checkRoomForCopies(
  backend: Backend,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { value: node } = await backend.read((view) => view.get("node", nodeId), signal);
  const call = BACKUP_CALLS["data-replace"];
  if (!knowsCall(node, call)) return;
  const parts = names.map((name) => ({ name }));
  const request = { at: timeText(Date.now()), source: "copies", parts } as const;
  const args = { step: "plan", request } as const;
  // The sentence that says which room is missing. Undefined if the copies fit.
  let lack: string | undefined;
  try {
    const results = await callNode(nodeLink(backend), nodeId, call, args, { signal });
    lack = roomPlan(results).Overwrites?.concat(": make room on it");
  } catch (error) {
    // Other errors refuse nothing. The failover itself records a copy that is gone.
    if (kindOf(error) === "invalid") lack = messageOf(error);
  }
  signal.throwIfAborted();
  if (lack) throw new FleetError("invalid", `${nodeName(node!)}: ${lack}`);
}

/**
 * The reasons why the node `to` cannot take this data. Empty if it has room, or is too old to tell.
 * Sizes that take too long to measure count as 0.
 */
export async function roomForMove(
  backend: Backend,
  data: readonly DataOnNode[],
  to: string,
  signal: AbortSignal,
): Promise<string[]> {
  const { value: { target, outer } } = await backend.read((view) => ({
    target: view.get("node", to),
    outer: outermostParts(view, data),
  }), signal);
  if (outer.length === 0 || !target || isBelowFloor(target)) return [];
  const link = nodeLink(backend);
  const partsByNode = Map.groupBy(outer, (part) => part.NodeID);
  const sizes = await Promise.all(
    [...partsByNode].map(([nodeId, parts]) => measure(link, nodeId, namesOf(parts), signal)),
  );
  try {
    await callNode(link, to, DATA_CALLS["data-room"], { parts: sizes.flat() }, { signal });
    return [];
  } catch (error) {
    return [`${nodeName(target)}: ${messageOf(error)}`];
  }
}

/** The sizes of data on a node, in the form of the call `data-room`. Unknown sizes are 0. */
async function measure(
  link: NodeLink,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<{ name: string; to: string; bytes: number }[]> {
  const answer = await callNode(link, nodeId, DATA_CALLS["volume-sizes"], { names }, { signal })
    .catch(() => undefined);
  return names.map((name) => ({
    name,
    // The name on the target, which a move does not change.
    to: name,
    bytes: answer?.Volumes.find((volume) => volume.name === name)?.bytes ?? 0,
  }));
}

/** Leaves out data that lies inside other data. Of two names for one folder, the first stays. */
function outermostParts(view: View, parts: readonly DataOnNode[]): DataOnNode[] {
  return parts.filter((part, index) =>
    !parts.some((other, otherIndex) => {
      if (otherIndex === index || other.NodeID !== part.NodeID) return false;
      if (!liesIn(view, part.Name, other.Name, part.NodeID)) return false;
      const isListedEarlier = otherIndex < index;
      // Two names that each lie in the other are the same folder.
      return isListedEarlier || !liesIn(view, other.Name, part.Name, part.NodeID);
    })
  );
}
