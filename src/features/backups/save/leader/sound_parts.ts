/** Lets a backup go on without its unsound parts, and decides whose tasks it may still stop. */
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { hasToStop } from "../core/service_labels.ts";
import { sharesTask, sortParts } from "../core/missing_parts.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { JobRun, StepContext } from "../../jobs/job_run.leader.ts";
import { unreadParts, unsoundParts } from "./unsound_parts.ts";
import { divideAmongNodes, type NodeBackup, type PartsBackup } from "./parts_backup.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { dataParts } from "../../records/model/project_parts.ts";
import { type Committed, saveMakingRoom } from "./commit_snapshots.ts";

/** How often a backup begins again with fewer parts. Each attempt can pause the app. */
const MAX_ATTEMPTS = 4;

/** The attempt that has succeeded. */
export interface Attempt {
  /** The backup as it was made. It can have fewer parts than were planned. */
  readonly backup: PartsBackup;
  readonly nodes: readonly NodeBackup[];
  readonly committed: Committed;
}

/**
 * Leaves out the unsound parts, and begins again if a failure shows that more parts are unsound.
 * @throws FleetError if no backup was made
 */
export async function saveSoundParts(run: StepContext, planned: PartsBackup): Promise<Attempt> {
  let backup = await withoutUnsoundParts(run, planned);
  for (let attempt = 1;; attempt++) {
    const nodes = divideAmongNodes(run, backup);
    try {
      return { backup, nodes, committed: await saveMakingRoom(run, backup, nodes) };
    } catch (error) {
      if (run.signal.aborted || attempt === MAX_ATTEMPTS) throw error;
      const unread = unreadParts(run.store, backup.parts, error);
      // The failed attempt has let the stopped tasks start again.
      const smaller = await withoutUnsoundParts(run, { ...backup, wasStopped: false }, unread);
      const hasFoundUnsoundPart = smaller.parts.length !== backup.parts.length;
      if (!hasFoundUnsoundPart) throw error;
      backup = smaller;
    }
  }
}

/**
 * Moves the parts that cannot be saved from `parts` to `missing`. If no part can be saved, the
 * backup stays as it is, so that the attempt fails with its own reason.
 */
async function withoutUnsoundParts(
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
