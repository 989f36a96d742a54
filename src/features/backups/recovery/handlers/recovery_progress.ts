/**
 * Tells what a cluster still lacks after the loss of all machines: the restores that can start now,
 * with their warnings, and the data that no backup has.
 */
import type { Backend } from "@/src/api/backend.ts";
import { planRecovery } from "../core/recovery_plan.ts";
import type { RecoveryPlan } from "../recovery.model.ts";
import type { PlannedRestore } from "../../records/model/snapshot.ts";
import { snapshotsOf } from "../../repository/handlers/read_repository.ts";
import { withRoom } from "../../restore/handlers/room_in_plans.ts";
import { stackBackups } from "../../restore/handlers/list_backups.ts";
import { missingDisks, missingPaths } from "./missing_paths.ts";

/** Plans the next restores, and adds what the nodes say about their paths, room and disks. */
export async function recoveryPlan(backend: Backend, signal: AbortSignal): Promise<RecoveryPlan> {
  // `Awaited` marks the lost data that no restore has brought back yet.
  const { value: awaitsData } = await backend.read((view) =>
    [...view.all("volume")].some(({ Awaited }) => Awaited)
  );
  // `undefined` in place of a name lists the snapshots of all volumes and folders.
  const snapshots = awaitsData
    ? await snapshotsOf(backend, undefined, signal, { newest: true })
    : [];
  const backups = snapshots.some(({ Stack }) => Stack) ? await stackBackups(backend, signal) : [];
  const { value: plan } = await backend.read((view) => planRecovery(view, snapshots, backups));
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
