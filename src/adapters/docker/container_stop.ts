/** Stops and removes a task's container. */
import { NS_PER_MS } from "../../base/duration.ts";
import { messageOf } from "../../base/errors.ts";
import { type StopGrace, type Task, taskName } from "../../model/tasks/task.ts";
import { hasClaimedVolume } from "./anonymous_volumes.ts";
import { type ContainerHooks, hookLimitMs } from "./container_hooks.ts";
import { engineCall, tolerateGone } from "./engine.ts";
import { endPreStart } from "./pre_start.ts";
import type { TaskContainer } from "./task_container.ts";

const DEFAULT_GRACE_MS = 10_000;
/**
 * The timeout of a stop request is the container's grace period plus this margin. After a timeout,
 * the shutdown is retried.
 */
const STOP_MARGIN_MS = 30_000;

export async function stopContainer(
  container: TaskContainer,
  hooks: ContainerHooks,
  signal: AbortSignal,
  maxGraceMs = Infinity,
  asked?: StopGrace,
): Promise<void> {
  const { task, parts } = container;
  const ownMs = asked?.Ms ?? graceMs(task);
  const stepMs = Math.min(ownMs, maxGraceMs);
  await container.talk(() => endPreStart(parts.engine, task, stepMs, signal));
  const found = await container.inspect(signal);
  if (!found && container.id !== undefined) {
    await container.stopStrays(signal, maxGraceMs < Infinity);
  }
  if (!found || !(found.State.Running || found.State.Restarting)) return;
  // A deadline protects data that fails over to another node, so it leaves no time for hooks.
  if (maxGraceMs === Infinity && !asked?.Kills) {
    await hooks.runOnce("pre_stop", signal).catch((error: unknown) => {
      signal.throwIfAborted();
      hooks.failed.pre_stop = messageOf(error);
      parts.logger?.faults?.note("hook-failed", taskName(task));
      parts.logger?.log("warn", "stopping a task whose hook failed", {
        task: taskName(task),
        error: messageOf(error),
      });
    });
  }
  const grace = Math.min(ownMs, Math.floor(maxGraceMs / 1000) * 1000);
  const path = `/containers/${found.Id}/stop?t=${Math.ceil(grace / 1000)}`;
  // A stop with a long grace period bypasses the concurrency limit. It may take minutes or hours,
  // and must not block the stops of other tasks. A stop with a deadline must not wait for them.
  const isDirect = grace > DEFAULT_GRACE_MS || maxGraceMs < Infinity || asked?.Kills;
  const stop = async (): Promise<void> => {
    signal.throwIfAborted();
    container.forgetInspection();
    container.stoppedRun = found.State.StartedAt;
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(grace + STOP_MARGIN_MS)]);
    // The stop waits for the end, and reports a failure.
    const kill = `/containers/${found.Id}/kill`;
    // Even with no time, a stop sends its signal first, at which a database begins to write.
    if (asked?.Kills || maxGraceMs === 0) {
      await engineCall(parts.engine, "POST", kill, { signal: bounded }).catch(() => {});
    }
    await tolerateGone(engineCall(parts.engine, "POST", path, { signal: bounded }));
  };
  await container.talk(() => isDirect ? stop() : parts.stopping.run(stop));
}

export async function removeContainer(
  container: TaskContainer,
  signal: AbortSignal,
): Promise<void> {
  const { task, parts } = container;
  await container.talk(() => endPreStart(parts.engine, task, 0, signal));
  const found = await container.inspect(signal);
  if (found) {
    await container.foldSqliteLogs(signal);
    await container.talk(() =>
      parts.stopping.run(async () => {
        signal.throwIfAborted();
        container.forgetInspection();
        await parts.savedLogs?.save(found);
        const withVolumes = !hasClaimedVolume(parts.engine, found);
        const path = `/containers/${found.Id}?force=true&v=${withVolumes}`;
        await tolerateGone(engineCall(parts.engine, "DELETE", path, { signal }));
      })
    );
  }
  parts.strays.release(task.ID);
  parts.names?.release(task.ID);
  await container.spareVolumes().catch(() => {});
  await parts.removeFiles(task.ID);
  if (!task.NetworksAttachments?.some(({ OnNode }) => OnNode)) return;
  await container.talk(async () => await parts.nodeNetworks?.release(task.ID, signal));
}

/** Stops a container whose task has failed. Never throws. */
export async function stopQuietly(container: TaskContainer, hooks: ContainerHooks): Promise<void> {
  const { task } = container;
  const limitMs = hookLimitMs(task, "pre_stop") + graceMs(task) + STOP_MARGIN_MS;
  await stopContainer(container, hooks, AbortSignal.timeout(limitMs)).catch(() => {});
}

function graceMs(task: Task): number {
  const grace = task.Spec.ContainerSpec?.StopGracePeriod;
  return grace === undefined ? DEFAULT_GRACE_MS : grace / NS_PER_MS;
}
