/**
 * Gives one form to the three ways in which a volume's record stores a reservation: as `Reserved`
 * or `Job`, or as `Move`.
 */
import { busyWith, type JobName } from "../../../model/job.ts";
import type { Volume, VolumeMove } from "../../../model/data/volume.ts";
import type { JobReservation, VolumeJob } from "../../../model/data/volume_backup.ts";
import { placeOfSlot } from "../location/places.ts";
import { serviceOfSlot } from "../location/task_data.ts";

/**
 * `Waits` is set until the job has its turn. Only a restore has `Slots`: the replicas, such as
 * `db.1`, that will use the restored data.
 */
type Reservation = Omit<JobReservation, "Kind" | "Stack"> & Pick<JobName, "Kind" | "Stack">;

/** The job that the volume is busy with; undefined if there is none. */
export function reservationOf(volume: Volume | undefined): Reservation | undefined {
  if (!volume) return undefined;
  if (volume.Reserved) return volume.Reserved;
  if (volume.Job) return reservationOfJob(volume, volume.Job);
  return volume.Move && reservationOfMove(volume.Move);
}

function identityOf(
  { ID, StartedAt, Stack }: VolumeJob | VolumeMove,
): Pick<Reservation, "ID" | "StartedAt" | "Stack"> {
  return Stack ? { ID, StartedAt, Stack } : { ID, StartedAt };
}

function reservationOfMove(move: VolumeMove): Reservation {
  const reservation: Reservation = { ...identityOf(move), Kind: "move", NodeID: move.From };
  return move.Phase === "switch" ? { ...reservation, Stops: [move.From, move.To] } : reservation;
}

function reservationOfJob(volume: Volume, job: VolumeJob): Reservation {
  return {
    ...identityOf(job),
    Kind: job.OfUpdate ? "update" : job.Kind,
    NodeID: job.NodeID,
    ...(job.Phase === "wait" && { Waits: true }),
    ...(job.Phase === "stop" && { Stops: job.Nodes ?? [job.NodeID] }),
    ...(job.Kind === "restore" && { Slots: job.Slots ?? impliedSlots(volume, job.NodeID) }),
  };
}

/**
 * A reservation as the job that a volume's details show. `Replacing` says that the tasks
 * stay stopped, because some data may be replaced already.
 */
export function asVolumeJob({ Kind, Waits, Stops, ...common }: JobReservation): VolumeJob {
  const kindOfUpdate = common.Slots ? "restore" : "backup";
  const running: VolumeJob = {
    ...common,
    Kind: Kind === "update" ? kindOfUpdate : Kind,
    Phase: Waits ? "wait" : "run",
  };
  const job: VolumeJob = Stops ? { ...running, Phase: "stop", Nodes: Stops } : running;
  if (Kind !== "update") return job;
  return Stops ? { ...job, OfUpdate: true, Replacing: true } : { ...job, OfUpdate: true };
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
