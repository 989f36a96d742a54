/**
 * Takes a backup's final snapshots if some tasks must stop for them, and lets those tasks start
 * again.
 */
import { sleep } from "@/src/base/clock.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import {
  type JobLink,
  onAllNodes,
  POLL_MS,
  whenUnused,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun, StepContext } from "../../jobs/job_run.leader.ts";
import { untilOneOffsEnd } from "./wait_for_one_offs.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import { type FinalSnapshots, takeFinalSnapshots } from "./final_snapshots.ts";
import { withStallLimit } from "./stall_limit.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { tasksWith } from "@/src/features/volumes/inventory/core/volume_users.ts";

/** How long to wait for stopped tasks to start again. A slower task does not fail the backup. */
const START_MS = 2 * 60_000;

/** Stops the tasks, takes the final snapshots, and lets the tasks start again in any case. */
export async function stopSaveAndRestart(
  run: StepContext,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<FinalSnapshots> {
  const { stopped, wasStopped } = backup;
  // One-offs are the containers of `fleet compose run`. They get time to finish their command.
  if (!wasStopped) await untilOneOffsEnd(run, stopped, run.signal);
  // The running tasks are counted now, to know later when all of them are back. If an earlier
  // leader has stopped the tasks, their number is unknown, but it was at least one.
  const leastCount = wasStopped ? 1 : 0;
  const taskCounts = countTasks(run, stopped).map((count) => Math.max(count, leastCount));
  if (!wasStopped) await run.storeProgress({ Phase: "stop" }, stopped);
  const beganMs = timeMs(run.job().StoppedAt) || run.clock.now();
  try {
    const snapshots = await saveOnceStopped(run, backup, nodes);
    return { ...snapshots, PauseMs: Math.max(0, run.clock.now() - beganMs) };
  } finally {
    // The commands after the backup need the containers, also after a failure.
    if (!run.signal.aborted) await run.storeProgress({ Phase: "run" });
    await untilTasksAreBack(run, stopped, taskCounts);
  }
}

/** The number of tasks that use each part, in the order of the parts. */
function countTasks(run: JobRun, parts: readonly StackPart[]): number[] {
  return parts.map((part) => tasksWith(run.store, part.NodeID, part.Name).length);
}

/** Waits until each part has its expected number of tasks, but at most {@link START_MS}. */
async function untilTasksAreBack(
  run: JobRun,
  parts: readonly StackPart[],
  expectedCounts: readonly number[],
): Promise<void> {
  const giveUpMs = run.clock.monotonic() + START_MS;
  const lacksTasks = () => countTasks(run, parts).some((count, i) => count < expectedCounts[i]!);
  while (lacksTasks() && run.clock.monotonic() < giveUpMs) {
    await sleep(run.clock, POLL_MS, run.signal);
  }
}

async function saveOnceStopped(
  run: JobRun,
  backup: PartsBackup,
  nodes: readonly NodeBackup[],
): Promise<FinalSnapshots> {
  await onAllNodes(run, nodes, untilContainersHaveStopped);
  const snapshots = await withStallLimit(
    run,
    (limitedRun) => takeFinalSnapshots(limitedRun, backup, nodes),
  );
  if (backup.stopped.length !== backup.parts.length) return snapshots;
  // All tasks are stopped, so the snapshots are still the present state of the data.
  return { ...snapshots, At: timeText(run.clock.now()) };
}

async function untilContainersHaveStopped(node: NodeBackup, link: JobLink): Promise<void> {
  for (const name of node.stopped) {
    const checkUnused = () =>
      callNode(link, node.nodeId, BACKUP_CALLS["backup-unused"], { name }, link);
    // The check fails while a container uses the data. `whenUnused` repeats it until the tasks
    // have had their time to stop.
    await whenUnused(link, node, checkUnused);
  }
}
