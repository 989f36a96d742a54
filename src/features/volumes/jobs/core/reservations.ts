/** Reserves and releases the volumes of a job. */
import { saveVolume } from "@/src/core/control/volume_places.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { JobReservation } from "@/src/model/data/volume_backup.ts";
import type { StackPart } from "../stack_data.model.ts";

interface Claim {
  readonly parts: readonly StackPart[];
  /** The parts that no task may use now. */
  readonly stopped: readonly Pick<StackPart, "Name" | "NodeID">[];
  /** Whether the job replaces the data. The mark then lists the replicas that use it afterwards. */
  readonly restores: boolean;
}

export function withoutReservation(volume: Volume): Volume {
  const { Job: _job, Move: _move, Reserved: _reserved, ...idle } = volume;
  return idle;
}

/** Marks the volumes of all parts. This replaces an earlier mark, also an unconverted job. */
export function reserve(
  tx: Transaction,
  job: Omit<JobReservation, "NodeID" | "Stops" | "Slots">,
  { parts: allParts, stopped, restores }: Claim,
): void {
  for (const [name, parts] of Map.groupBy(allParts, ({ Name }) => Name)) {
    // `Stops` lists the nodes on which no task may use this volume now. `NodeID` is just one of the
    // nodes on which the job works with it.
    const Stops = stopped.filter(({ Name }) => Name === name).map(({ NodeID }) => NodeID);
    const Reserved: JobReservation = {
      ...job,
      NodeID: Stops[0] ?? parts[0]!.NodeID,
      ...(Stops.length > 0 && { Stops }),
      ...(restores && { Slots: parts.flatMap(({ Slots }) => Slots) }),
    };
    const volume = tx.get("volume", name);
    if (volume) tx.update("volume", { ...withoutReservation(volume), Reserved });
  }
}

/** Removes the marks of the job `id` from all volumes. */
export function release(tx: Transaction, id: string): void {
  for (const volume of [...tx.all("volume")]) {
    if (reservationOf(volume)?.ID === id) saveVolume(tx, withoutReservation(volume));
  }
}
