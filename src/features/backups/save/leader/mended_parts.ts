/**
 * Starts a scheduled backup early, once a part that the last backup lacks can be saved again. A
 * plain retry would pause the app and add another partial backup every hour.
 */
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { BackupGaps, MissingPart } from "@/src/model/data/volume_backup.ts";
import { RETRY_MS } from "../../schedules/core/due_backups.ts";
import { sortStackParts } from "../core/start_stack_backup.ts";
import { sortVolumeParts } from "../core/start_backup.ts";
import { type SortedParts, sortParts } from "../core/missing_parts.ts";
import { planOf } from "../../schedules/core/stack_schedules.ts";
import { NEVER } from "../../records/model/stack_backup.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { unsoundParts } from "./unsound_parts.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { jobOfStack } from "../../records/model/data_job.ts";

type BackupResult = BackupGaps & { readonly ID: string; readonly At: string };

/** The last backup of a stack or volume that has a schedule, if that backup is partial. */
interface PartialBackup {
  readonly result: BackupResult;
  /** Divides the parts into those that can be saved now (`sound`) and the rest. Asks no node. */
  sortByStore(): SortedParts<StackPart>;
  startAgain(): Promise<unknown>;
}

/** A scheduled backup is stricter: its data must be what the earlier backups have saved. */
const AS_SCHEDULED = true;

export class MendedParts {
  /** When the missing parts of each partial backup were last examined, by the id of its result. */
  #examinedMs = new Map<string, number>();

  /** Examines the missing parts of each partial backup at most once in {@link RETRY_MS}. */
  async startBackups(run: JobRun): Promise<void> {
    const backups = [...partialStackBackups(run), ...partialVolumeBackups(run)];
    // A new map forgets the results that later backups have replaced.
    const examinedMs = new Map<string, number>();
    for (const { result } of backups) {
      examinedMs.set(result.ID, this.#examinedMs.get(result.ID) ?? timeMs(result.At));
    }
    this.#examinedMs = examinedMs;
    for (const backup of backups) {
      const id = backup.result.ID;
      if (this.#examinedMs.get(id)! + RETRY_MS > run.clock.now()) continue;
      this.#examinedMs.set(id, run.clock.now());
      if (await hasMendedPart(run, backup)) await backup.startAgain();
    }
  }
}

function partialStackBackups({ store, perform }: JobRun): PartialBackup[] {
  return [...store.all("backup")].flatMap(({ ID: name, LastBackup: result }) => {
    if (!result?.Missing || jobOfStack(store, name) || !hasSchedule(store, name)) return [];
    return {
      result,
      sortByStore: () => sortStackParts(store, name, AS_SCHEDULED),
      startAgain: () => perform("stack.backup", { name, scheduled: true }),
    };
  });
}

const hasSchedule = (view: View, stack: string): boolean =>
  (planOf(view, stack)?.Schedule ?? NEVER) !== NEVER;

/** A volume can have data on several nodes, and each of them has its own last backup. */
function partialVolumeBackups({ store, perform }: JobRun): PartialBackup[] {
  return [...store.all("volume")].flatMap((volume) => {
    if (volume.Reserved || volume.BackupPlan?.Schedule === undefined) return [];
    const name = volume.ID;
    return volume.Places.flatMap((place) => {
      const nodeId = place.NodeID;
      const result = place.Backup ?? volume.LastBackup;
      if (!result?.Missing || result.NodeID !== nodeId || !store.get("node", nodeId)) return [];
      return {
        result,
        sortByStore: () => sortVolumeParts(store, name, nodeId, AS_SCHEDULED),
        startAgain: () =>
          perform("volume.start-job", { name, kind: "backup", nodeId, scheduled: true }),
      };
    });
  });
}

/**
 * Whether a part that the backup lacks can be saved now. Asks the store, and then the part's node.
 */
async function hasMendedPart(run: JobRun, backup: PartialBackup): Promise<boolean> {
  // Parts with unreadable files do not count: only a backup could show that they can be read again.
  const missingBefore = backup.result.Missing!.filter((part) => part.Cause !== "unread");
  const wasMissing = (part: Pick<MissingPart, "Name">) =>
    missingBefore.some((missing) => missing.Name === part.Name);
  const byStore = backup.sortByStore();
  const candidates = byStore.sound.filter(wasMissing);
  const byNodes = sortParts(run.store, candidates, await unsoundParts(run, candidates));
  // A part is still missing if the store rules it out, or if its node does.
  const stillMissing = byStore.missing.filter(wasMissing).length + byNodes.missing.length;
  return stillMissing < missingBefore.length;
}
