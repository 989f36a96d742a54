/**
 * Takes a backup's final snapshots if some tasks must stop for them, and lets those tasks start
 * again.
 */
import { type Clock, sleep } from "@/src/base/clock.ts";
import { callNode, type CallWatch } from "@/src/model/calls/call_node.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import {
  type JobLink,
  onAllNodes,
  POLL_MS,
  whenUnused,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import type { JobRun, StepContext } from "../../jobs/job_run.leader.ts";
import type { NodeBackup, PartsBackup } from "./parts_backup.ts";
import { type FinalSnapshots, takeFinalSnapshots } from "./final_snapshots.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { tasksWith } from "@/src/features/volumes/inventory/core/volume_users.ts";
import { FleetError } from "@/src/base/errors.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { View } from "@/src/model/view.ts";

/** How long to wait for stopped tasks to start again. A slower task does not fail the backup. */
const START_MS = 2 * 60_000;
/**
 * How long the tasks stay stopped for a backup that makes no progress. Such a backup is not tried
 * again, to keep the pause short.
 */
const MAX_STOPPED_MS = 10 * 60_000;

const MAX_ONE_OFF_WAIT_MS = 10 * 60_000;
const ONE_OFF_POLL_MS = 1_000;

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

/** Aborts `work` if none of its calls to nodes makes progress for {@link MAX_STOPPED_MS}. */
function withStallLimit<T>(
  run: JobRun,
  work: (limitedRun: JobRun) => Promise<T>,
): Promise<T> {
  const stalled = new AbortController();
  const minutes = MAX_STOPPED_MS / 60_000;
  const message = `the backup made no progress for ${minutes} minutes, so the tasks start again`;
  const startTimer = () =>
    run.clock.after(MAX_STOPPED_MS, () => stalled.abort(new FleetError("unavailable", message)));
  let cancelTimer = startTimer();
  // Each call to a node reports its progress to the run's `watch`. This one passes the reports on
  // to the job's own watch, and restarts the timer at each of them.
  const watch: CallWatch = (nodeId) => {
    const jobWatch = run.watch?.(nodeId);
    return {
      ended: (isAnswered) => jobWatch?.ended(isAnswered),
      advanced() {
        jobWatch?.advanced();
        cancelTimer();
        cancelTimer = startTimer();
      },
    };
  };
  const signal = AbortSignal.any([run.signal, stalled.signal]);
  return work({ ...run, signal, watch }).finally(() => cancelTimer());
}

/**
 * Lets a backup wait for the one-off containers that use its data, such as a migration. The backup
 * must not stop them, because they cannot start again.
 * @throws FleetError conflict after {@link MAX_ONE_OFF_WAIT_MS}
 */
export async function untilOneOffsEnd(
  { store, clock }: { readonly store: View; readonly clock: Clock },
  data: readonly { readonly Name: string; readonly NodeID: string }[],
  signal: AbortSignal,
): Promise<void> {
  const untilMs = clock.monotonic() + MAX_ONE_OFF_WAIT_MS;
  for (;;) {
    const [user] = data.flatMap(({ Name, NodeID }) =>
      [...store.tasksOfNode(NodeID)].filter((task) =>
        isOneOff(task.ServiceAnnotations) && isOnNode(task.Status.State) &&
        dataNames(task).includes(Name)
      )
    );
    if (!user) return;
    if (clock.monotonic() >= untilMs) {
      const name = user.ServiceAnnotations!.Name;
      throw new FleetError(
        "conflict",
        `the backup would stop the one-off container ${name}: wait for its end, or end it with "fleet service rm ${name}"`,
      );
    }
    await sleep(clock, ONE_OFF_POLL_MS, signal);
  }
}
