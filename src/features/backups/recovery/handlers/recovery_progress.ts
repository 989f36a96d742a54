/**
 * Tells what a cluster still lacks after the loss of all machines: the restores that can start now,
 * with their warnings, and the data that no backup has.
 */
import type { Backend } from "@/src/api/backend.ts";
import { planRecovery } from "../core/recovery_plan.ts";
import type { RecoveryPlan } from "../recovery.model.ts";
import type { PlannedRestore } from "../../records/model/snapshot.ts";
import { withRoom } from "../../restore/handlers/room_in_plans.ts";
import { stackBackups } from "../../restore/handlers/list_backups.ts";
import { missingDisks, missingPaths } from "./missing_paths.ts";
import {
  type Mismatch,
  objectionTo,
  otherVersions,
  type Rehearsed,
  withWholeStacks,
} from "../core/other_versions.ts";
import type { RecordSeal } from "../../records/model/stack_backup.ts";
import { planStackRestore, previewRestore } from "../../restore/handlers/restore_request.ts";
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { isTemporary } from "@/src/base/retry.ts";
import { presentSnapshots } from "../../restore/handlers/plan_query.ts";

/** Plans the next restores, and adds what the nodes say about their paths, room and disks. */
export async function recoveryPlan(
  backend: Backend,
  recordSeal: RecordSeal,
  signal: AbortSignal,
): Promise<RecoveryPlan> {
  // `Awaited` marks the lost data that no restore has brought back yet.
  const { value: awaitsData } = await backend.read((view) =>
    [...view.all("volume")].some(({ Awaited }) => Awaited)
  );
  // `undefined` in place of a name lists the snapshots of all volumes and folders.
  const snapshots = awaitsData
    ? await presentSnapshots(backend, undefined, signal, { newest: true })
    : [];
  const backups = snapshots.some(({ Stack }) => Stack) ? await stackBackups(backend, signal) : [];
  const { value: { ofVolumes, mismatches } } = await backend.read((view) => {
    const ofVolumes = planRecovery(view, snapshots);
    return { ofVolumes, mismatches: otherVersions(view, ofVolumes.Restores, snapshots, backups) };
  });
  const rehearsals: Rehearsed[] = [];
  for (const mismatch of mismatches) {
    rehearsals.push(await rehearse(backend, mismatch, recordSeal, signal));
  }
  const { value: plan } = await backend.read((view) =>
    withWholeStacks(view, ofVolumes, rehearsals)
  );
  const Lost = [...plan.Lost, ...await missingPaths(backend, signal)];
  // `withRoom` adds warnings about free space. A restore for which the disk has no room stays in
  // the plan. It then fails, and the command line counts that failure.
  const Restores: PlannedRestore[] = [];
  for (const { restore } of await withRoom(backend, plan.Restores, signal)) {
    const Warnings = [...restore.Warnings, ...await missingDisks(backend, restore, signal)];
    Restores.push({ ...restore, Warnings });
  }
  return { ...plan, Restores, Lost };
}

/** Finds out whether the stack can go back to its backup as a whole. */
async function rehearse(
  backend: Backend,
  mismatch: Mismatch,
  recordSeal: RecordSeal,
  signal: AbortSignal,
): Promise<Rehearsed> {
  const { backup } = mismatch;
  const request = { name: backup.Stack, backups: [backup], wanted: backup.ID, person: undefined };
  try {
    const restore = await planStackRestore(backend, { ...request, recordSeal }, signal);
    const { record, args: { parts }, answer } = restore;
    const { value: objection } = await backend.read((view) => objectionTo(view, record, parts));
    const obstacle = objection ?? answer.Problems[0];
    if (obstacle !== undefined) return { ...mismatch, obstacle };
    const plan = await previewRestore(backend, restore, signal);
    const disks: string[] = [];
    for (const [NodeID, onNode] of Map.groupBy(parts, ({ NodeID }) => NodeID)) {
      const { value: Node } = await backend.read((view) => nameOfNode(view, NodeID));
      disks.push(...await missingDisks(backend, { NodeID, Node, Parts: onNode }, signal));
    }
    return { ...mismatch, plan: { ...plan, Warnings: [...plan.Warnings, ...disks] } };
  } catch (error) {
    // A repository that does not answer is no reason to give the version up.
    if (!(error instanceof FleetError) || isTemporary(error)) throw error;
    return { ...mismatch, obstacle: error.message };
  }
}
