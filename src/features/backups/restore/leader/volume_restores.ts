/**
 * Runs the job of `fleet volume restore` on the leader. It connects the steps in `restore_data.ts`
 * to the job's record, which each volume has.
 */
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { restoreParts } from "./restore_data.ts";

export function restoreVolume(run: JobRun, name: string, job: VolumeJob): Promise<void> {
  const { store, clock, perform } = run;
  const { ID: id, NodeID, Names = [name] } = job;
  const jobOf = (volume: string) => store.get("volume", volume)?.Job;
  // When the tasks were stopped, for the length of the pause in the result.
  let stoppedAtMs = run.work.pauseBeganMs(name);
  return restoreParts(run, {
    id,
    parts: Names.map((Name) => ({
      Name,
      NodeID,
      Slots: jobOf(Name)?.Slots ?? [],
      Snapshot: jobOf(Name)?.Snapshot,
      SavedAs: jobOf(Name)?.SavedAs,
      // Set instead of `Snapshot`: the time at which the node set the wanted data aside.
      Time: jobOf(Name)?.Aside,
    })),
    readJob: () => jobOf(name),
    async storeProgress(change) {
      await perform("volume.job-progress", { name, id, job: change });
      // The only phase that is stored this way is `stop`, which begins the pause.
      if (change.Phase) stoppedAtMs = clock.now();
    },
    // An error ends the job as long as no data has changed. For example, a container may have
    // started on the data, and a waiting job would replace the data whenever that container stops.
    // An error also ends the job if its node was removed, because it can then never finish.
    mayFail: (isUntouched) => isUntouched || !store.get("node", NodeID),
    finish(sizes) {
      const result = { ...sizes, PauseMs: Math.max(0, clock.now() - stoppedAtMs) };
      return perform("volume.job-ended", { name, id, result });
    },
  });
}
