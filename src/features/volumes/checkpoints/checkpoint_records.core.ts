/**
 * Reserves a stack's volumes during a safe update, so that no other job touches them, and records
 * when the update puts their checkpoint back. The feature `updates` calls these hooks, and does the
 * work.
 */
import type { ControlContext } from "@/src/core/control/context.ts";
import { timeText } from "@/src/model/meta.ts";
import { changedExclusions } from "../inventory/core/exclusions.ts";
import { checkpointCover } from "./checkpoint_cover.core.ts";
import { withRestoreResult } from "../jobs/core/restore_results.ts";
import { findVolume } from "../inventory/core/volume_records.ts";
import { checkIdle } from "@/src/core/data/jobs/reservation.ts";
import { release, reserve } from "../jobs/core/reservations.ts";
import type { StackPart } from "../jobs/stack_data.model.ts";
import { checkPresent, workingNode } from "../jobs/core/job_checks.ts";

interface Reservation {
  readonly stack: string;
  /** The id of the update. */
  readonly id: string;
  /** The stack's volumes and folders, each with its node. */
  readonly parts: readonly StackPart[];
}

interface CheckpointHooks {
  /** Which of the stack's data a checkpoint covers. */
  coverOf: typeof checkpointCover;
  /** The names of the data to leave out, after a person has excluded or included some. */
  changedExclusions: typeof changedExclusions;
  /** Keeps moves, copies, backups and restores away. @throws FleetError conflict, unavailable */
  reserve(context: ControlContext, reservation: Reservation): void;
  /**
   * Marks that the checkpoint is being put back. From now on no task may use the data, and it is no
   * loss if a node reports other files under the data's name.
   */
  beginRestore(context: ControlContext, reservation: Reservation): void;
  /**
   * Ends the reservation. `isRestored` says that the checkpoint was put back. That is recorded like
   * every restore, so the restored files count as the newest data of their tasks.
   */
  release(context: ControlContext, reservation: Reservation, isRestored: boolean): void;
}

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    readonly checkpoints?: CheckpointHooks;
  }
}

export const checkpoints: CheckpointHooks = {
  coverOf: checkpointCover,
  changedExclusions,
  reserve(context, reservation) {
    const { tx } = context;
    for (const { Name, NodeID } of reservation.parts) {
      const volume = findVolume(tx, Name);
      // These throw if the node cannot work, if its data is gone, or if another job has the volume.
      const needsRestic = false;
      workingNode(tx, NodeID, needsRestic);
      checkPresent(tx, volume, NodeID);
      checkIdle(volume, "update");
    }
    writeReservation(context, reservation, { restores: false });
  },
  beginRestore: (context, reservation) =>
    writeReservation(context, reservation, { restores: true }),
  release({ tx, nowMs }, { stack, id, parts }, isRestored) {
    const restored = isRestored ? parts : [];
    for (const part of restored) {
      const volume = findVolume(tx, part.Name);
      const result = { ID: id, NodeID: part.NodeID, At: timeText(nowMs), Stack: stack };
      tx.update("volume", withRestoreResult(tx, volume, result, part.Slots));
    }
    release(tx, id);
  },
};

/** `restores` is true while the checkpoint is put back, which keeps the data's tasks stopped. */
function writeReservation(
  { tx, nowMs }: ControlContext,
  { stack, id, parts }: Reservation,
  { restores }: { readonly restores: boolean },
): void {
  const job = { ID: id, Kind: "update", Stack: stack, StartedAt: timeText(nowMs) } as const;
  reserve(tx, job, { parts, stopped: restores ? parts : [], restores });
}
