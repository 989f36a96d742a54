/**
 * What the starts of all jobs on single volumes share: the request, the first fields of the job,
 * and the volume record that stores it.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";

/** The maximum number of volumes and folders in one job. Each of their records lists them all. */
export const MAX_NAMES = 100;

export type JobRequest = ControlArgs<"volume.start-job">;

export type NewJob = Pick<VolumeJob, "ID" | "Kind" | "StartedAt" | "Phase">;

/** The job's field `Names`, which a job of one volume lacks. @throws FleetError invalid */
export function namesField(names: readonly string[]): Pick<VolumeJob, "Names"> {
  if (names.length <= 1) return {};
  if (names.length <= MAX_NAMES) return { Names: names.toSorted() };
  const [first] = names;
  throw new FleetError(
    "invalid",
    `${first} belongs to more than ${MAX_NAMES} volumes and folders: use fleet stack backup and fleet stack restore, which take the app as a whole`,
  );
}

/** Returns the volume to restore or check, and creates its record if there is none. */
export function volumeToFill({ tx }: ControlContext, name: string): Volume {
  if (!tx.get("volume", name)) tx.create("volume", { ID: name, Places: [] });
  return tx.get("volume", name)!;
}
