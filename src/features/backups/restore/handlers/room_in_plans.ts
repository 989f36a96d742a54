/**
 * Asks nodes whether their disks have room for a restore or a recovery, so that
 * the plan can warn or refuse. Nothing changes here, and each job checks again before tasks stop.
 */
import { withCause } from "@/src/base/errors.ts";
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink, SELF } from "@/src/api/node_answer.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeText } from "@/src/model/meta.ts";
import { type RestoredPart, type RestoreJob, restoreShares } from "../core/restore_shares.ts";
import type { RepositoryAccess } from "../../repository/model/backup_repository.ts";
import { roomPlan } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { planRoom } from "@/src/features/volumes/replace/calls/plan_room.ts";
import type { PlannedRestore, Snapshot } from "../../records/model/snapshot.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";

interface Restore {
  readonly parts: readonly RestoredPart[];
  readonly name?: string;
  readonly moved?: RestoreJob["Moved"];
}

/** The warnings and problems about room for the restore of these parts, or of the stack `name`. */
export async function roomForRestore(
  backend: Backend,
  { parts, name: stack, moved: Moved = [] }: Restore,
  signal: AbortSignal,
) {
  // A dry run needs a start time, but stores none.
  const job = { StartedAt: timeText(Date.now()), Moved };
  const { value: shares } = await backend.read(
    (view) =>
      restoreShares(view, parts, job, stack).map((share) => ({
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
    const { Problems: problems, ...room } = await roomForRestore(backend, { parts }, signal);
    checked.push({
      restore: { ...restore, ...room, Warnings: [...restore.Warnings, ...room.Warnings] },
      problems,
    });
  }
  return checked;
}

/**
 * Warnings about the room for all data on this machine, which is in no cluster yet.
 * @param snapshots the preferred ones come first
 */
export async function roomForRecovery(
  backend: Backend,
  access: RepositoryAccess,
  snapshots: readonly Snapshot[],
  signal: AbortSignal,
): Promise<string[]> {
  const link = nodeLink(backend);
  const newestFirstByName = Map.groupBy(snapshots, (snapshot) => snapshot.Volume);
  const parts = [...newestFirstByName].map(([name, group]) => ({ name, version: group[0]!.ID }));
  const request = { at: timeText(Date.now()), source: "repository", access, parts } as const;
  const call = REPLACE_CALLS["data-replace"];
  try {
    const results = await callNode(link, SELF, call, { step: "plan", request }, { signal });
    // `Overwrites` is a sentence on the old files that would have to be deleted for lack of room.
    const { Warnings, Overwrites } = roomPlan(results);
    return Warnings.concat(Overwrites ? `${Overwrites}: make room, or add --overwrite` : []);
  } catch (error) {
    return [withCause("this machine cannot take all data of the repository", error)];
  }
}
