/** Reads the reservation of a volume: its `Reserved`, or until the migration its `Job` or `Move`. */
import { busyWith, type JobName } from "../../../model/job.ts";
import type { Volume, VolumeMove } from "../../../model/data/volume.ts";
import type {
  JobReservation,
  UnconvertedJob,
  VolumeJob,
} from "../../../model/data/volume_backup.ts";
import { placeOfSlot } from "../location/places.ts";
import { serviceOfSlot } from "../location/task_data.ts";

/** The job that the volume is busy with; undefined if there is none. */
export function reservationOf(volume: Volume | undefined): JobReservation | undefined {
  if (!volume) return undefined;
  if (volume.Reserved) return volume.Reserved;
  if (volume.Job) return reservationOfJob(volume, volume.Job);
  return volume.Move && reservationOfMove(volume.Move);
}

/** The reservation, if it is that of a move. `NodeID` is the source, and `Stops` marks the switch. */
export function reservedMove(volume: Volume | undefined): ReservedMove | undefined {
  const job = reservationOf(volume);
  return job?.Kind === "move" ? job as ReservedMove : undefined;
}

export type ReservedMove = JobReservation & { readonly To: string };

function reservationOfMove({ ID, StartedAt, Stack, From, To, Phase }: VolumeMove): JobReservation {
  return {
    ID,
    Kind: "move",
    StartedAt,
    NodeID: From,
    To,
    ...(Stack && { Stack }),
    ...(Phase === "switch" && { Stops: [From, To] }),
  };
}

export function reservationOfJob(volume: Volume, job: UnconvertedJob): JobReservation {
  const { ID, StartedAt, NodeID, Stack } = job;
  return {
    ID,
    Kind: job.OfUpdate ? "update" : job.Kind,
    StartedAt,
    NodeID,
    ...(Stack && { Stack }),
    ...(job.Phase === "wait" && { Waits: true }),
    ...(job.Problem !== undefined && { IsStuck: true }),
    ...(job.Phase === "stop" && { Stops: job.Nodes ?? [NodeID] }),
    ...(job.Kind === "restore" && { Slots: job.Slots ?? impliedSlots(volume, NodeID) }),
  };
}

/** A safe update shows as the backup, or the restore, of its checkpoint. A move has its own form. */
export function asVolumeJob(reservation: JobReservation): VolumeJob | undefined {
  const { ID, Kind, Waits, Stops, Slots } = reservation;
  if (Kind === "move") return undefined;
  const runningPhase = Stops ? "stop" : "run";
  const Phase = Waits && !Stops ? "wait" : runningPhase;
  if (Kind !== "update") return { ID, Kind, Phase };
  return { ID, Kind: Slots ? "restore" : "backup", Phase, ...(Stops && { Replacing: true }) };
}

/**
 * The slots that will use the data of a restore without `Slots`. A slot is included if its data is
 * on the job's node, or if no other slot of its service has used the volume.
 */
function impliedSlots(volume: Volume, nodeId: string): string[] {
  const users = volume.Places.flatMap(({ Users = [] }) => Users);
  const slots = [...new Set(users.map((user) => user.Slot))];
  return slots.filter((slot) =>
    placeOfSlot(volume, slot)?.NodeID === nodeId ||
    slots.every((other) => other === slot || serviceOfSlot(other) !== serviceOfSlot(slot))
  ).sort();
}

export const isBeingRestored = (volume: Volume | undefined): boolean =>
  reservationOf(volume)?.Slots !== undefined;

/** Whether a job may put other data in place, unlike one that only reads. */
export function mayBeReplaced(volume: Volume | undefined): boolean {
  const kind = reservationOf(volume)?.Kind;
  return kind !== undefined && kind !== "backup" && kind !== "check";
}

/**
 * Refuses to start a job of the kind `wanted` while the volume is busy with another job.
 * @throws FleetError conflict, unavailable
 */
export function checkIdle(volume: Volume, wanted?: JobName["Kind"]): void {
  const job = reservationOf(volume);
  if (job) throw busyWith({ ...job, Names: [volume.ID] }, wanted);
}
