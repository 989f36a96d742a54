/** Lets a backup go on without its unsound parts, and decides whose tasks it may still stop. */
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { hasToStop } from "../core/service_labels.ts";
import { sharesTask, sortParts } from "../core/missing_parts.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { unsoundParts } from "./unsound_parts.ts";
import type { PartsBackup } from "./parts_backup.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { dataParts } from "../../records/model/project_parts.ts";

/**
 * Moves the parts that cannot be saved from `parts` to `missing`. If no part can be saved, the
 * backup stays as it is, so that the attempt fails with its own reason.
 */
export async function withoutUnsoundParts(
  run: JobRun,
  backup: PartsBackup,
  knownUnsound: readonly MissingPart[] = [],
): Promise<PartsBackup> {
  const mayBePartial = backup.parts.length > 1;
  const unsound = mayBePartial ? [...knownUnsound, ...await unsoundParts(run, backup.parts)] : [];
  const sorted = sortParts(run.store, backup.parts, unsound);
  if (sorted.sound.length === 0) return backup;
  const missing = [...backup.missing, ...sorted.missing];
  // If an earlier leader has stopped the tasks, it is too late to ask whether they may stop.
  const stopped = backup.stopped
    .filter((part) => sorted.sound.includes(part))
    .filter((part) => backup.wasStopped || mayStopTasks(run, part, missing));
  return { ...backup, parts: sorted.sound, missing, stopped };
}

/**
 * Whether the backup may stop the part's tasks. A task that also uses a missing part must keep
 * running. After a stop, it would lose the files that only its container still has, or it would
 * wait for that part.
 */
function mayStopTasks(run: JobRun, part: StackPart, missing: readonly MissingPart[]): boolean {
  // A volume's job cannot choose: it stops the tasks of all its parts, or none.
  if (run.stack === undefined) return missing.length === 0;
  return !sharesTask(run.store, part, missing);
}

/** Names the parts whose tasks were only frozen, although their labels ask for a stop. */
export function notesOnUnstoppedTasks(
  run: JobRun,
  { parts, stopped, missing }: PartsBackup,
): string[] {
  const frozen = dataParts(parts)
    .filter((part) => !stopped.includes(part) && !mayStopTasks(run, part, missing))
    .filter((part) => hasToStop(run.store, [part.Name], part.NodeID));
  if (frozen.length === 0) return [];
  const names = namesOf(frozen).join(", ");
  return [`the tasks with ${names} were only frozen, because they may not start again`];
}
