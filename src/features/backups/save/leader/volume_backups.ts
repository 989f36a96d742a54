/**
 * Runs the backup job of a volume or folder, which saves the data of one task on one node. This
 * file reads and writes the job's record; `save_data.ts` makes the backup.
 */
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import { hasToStop } from "../core/service_labels.ts";
import { isCountedApart, keepRulesOf } from "../../schedules/core/volume_keep_rules.ts";
import { lackedByVolumes } from "../../schedules/core/covered_data.ts";
import { slotsOn } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import type { Tidy } from "./commit_snapshots.ts";
import { saveParts } from "./save_data.ts";
import type { PartsBackup } from "./parts_backup.ts";

export async function backUpVolume(
  run: JobRun,
  name: string,
  job: VolumeJob,
  tidy: Tidy,
): Promise<void> {
  const saved = await saveParts(run, describeBackup(run, name, job), tidy);
  await run.perform("volume.job-ended", {
    name,
    id: job.ID,
    result: { ...saved.result, Snapshot: saved.id },
    reason: saved.onlyTidyFailed ? "snapshots-stay" : undefined,
  });
}

/** The job in the form that `save_data.ts` needs: its parts, and the steps special to a volume. */
function describeBackup(run: JobRun, name: string, job: VolumeJob): PartsBackup {
  const { store, perform } = run;
  const { ID: id, NodeID, Names: names = [name], Missing: missing = [] } = job;
  // Each volume can have a "plan", with a schedule and keep rules. The plans of the parts that
  // cannot be saved count too, because the job's only plan can belong to such a part.
  const plannedNames = [...names, ...namesOf(missing)];
  // These are functions, because a person can change a plan while the backup runs.
  const volumes = () => plannedNames.flatMap((planned) => store.get("volume", planned) ?? []);
  const plans = () => volumes().flatMap((volume) => volume.BackupPlan ?? []);
  const parts = names.map((Name) => ({ Name, NodeID, Slots: slotsOn(store, Name, NodeID) }));
  const wasStopped = job.Phase === "stop";
  const stopsTasks = wasStopped || hasToStop(store, names, NodeID);
  return {
    parts,
    missing,
    wasStopped,
    stopped: stopsTasks ? parts : [],
    subject: {
      isByHand: job.ByHand,
      execLabel: plans().find((plan) => plan.ExecLabel)?.ExecLabel,
    },
    setPhase: (Phase) => perform("volume.job-progress", { name, id, job: { Phase } }),
    stoppedAtMs: () => run.work.pauseBeganMs(name),
    retention: () => ({
      keep: keepRulesOf(store, plannedNames),
      hasSchedule: plans().some((plan) => plan.Schedule),
      ownHistory: volumes().some((volume) => isCountedApart(store, volume)),
    }),
    uncovered: () => lackedByVolumes(store, plannedNames, NodeID),
  };
}
