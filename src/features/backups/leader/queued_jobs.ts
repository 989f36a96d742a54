/** Reads the queue of backups, restores and checks of snapshots from the store. */
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import type { Applied, View } from "@/src/model/view.ts";

/** A stack's job, or the job of the volume `name` and of those that are saved with it. */
export interface QueuedJob extends Pick<VolumeJob, "ID" | "Kind" | "StartedAt"> {
  readonly table: "backup" | "volume";
  readonly name: string;
}

/**
 * All jobs, oldest first. A job of several volumes appears once for each. A stack's job comes from
 * the stack's own record, because an app that has only project parts reserves no volume.
 */
export function queueOf(view: View): QueuedJob[] {
  const ofStacks = [...view.all("backup")].flatMap(({ ID: name, Job }): QueuedJob[] =>
    Job ? [{ ...Job, table: "backup", name }] : []
  );
  const ofVolumes = [...view.all("volume")].flatMap(({ ID: name, Job }): QueuedJob[] =>
    Job && !Job.Stack ? [{ ...Job, table: "volume", name }] : []
  );
  const orderOf = ({ StartedAt, ID, name }: QueuedJob): string => `${StartedAt} ${ID} ${name}`;
  return [...ofStacks, ...ofVolumes].sort((a, b) => orderOf(a) < orderOf(b) ? -1 : 1);
}

/** Whether the change can add a job to the queue, or take one out. */
export function concernsQueue(change: Applied): boolean {
  if (change.table !== "volume" && change.table !== "backup") return false;
  return (change.object.Job ?? change.previous?.Job) !== undefined;
}
