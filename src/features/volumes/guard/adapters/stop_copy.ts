/**
 * Ends one "copy": a container that Docker Compose has made for a service that already runs as a
 * task, and that writes to the task's data.
 */
import { type EngineApi, engineCall, tolerateGone } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { StoppedCopy } from "@/src/model/nodes/node.ts";
import type { Inspected } from "../../inventory/adapters/strangers.ts";

/** Whether a stopped copy had run, and whether its container still exists. */
type Fate = Pick<StoppedCopy, "HasRun" | "Stays">;

/**
 * Kills or removes a copy. It never gets a clean stop: a database would then write its own view
 * over the task's files. Returns undefined if there is nothing to report. The copy's volumes always
 * stay.
 */
export async function stopCopy(
  engine: EngineApi,
  copy: Inspected,
  taskContainer: Inspected,
  signal: AbortSignal,
): Promise<Fate | undefined> {
  const call = (method: string, suffix: string, body?: unknown) =>
    tolerateGone(engineCall(engine, method, `/containers/${copy.Id}${suffix}`, { body, signal }));
  // With `restart: always`, the engine would start the copy at the next boot, before the task.
  const disableRestart = () => call("POST", "/update", { RestartPolicy: { Name: "no" } });

  // An older container stays, because a takeover from Compose that fails needs it again.
  if (timeMs(copy.Created) < timeMs(taskContainer.Created)) {
    if (!copy.State.Running) return undefined;
    await call("POST", "/kill").catch(acceptConflict);
    await disableRestart();
    return { HasRun: true, Stays: true };
  }

  // A copy also stays if it ran and ended before the task started, because its container may have
  // some of the data.
  // For a container that has never ended, the engine gives the year 1, so `endedMs` is negative.
  const endedMs = Date.parse(copy.State.FinishedAt);
  if (!copy.State.Running && endedMs > 0 && endedMs <= timeMs(taskContainer.State.StartedAt)) {
    if (copy.HostConfig.RestartPolicy?.Name === "always") await disableRestart();
    return undefined;
  }

  // A stopped copy is removed without force. The engine refuses that with a conflict if Compose has
  // started the container meanwhile. `acceptConflict` then returns true: the copy runs after all.
  const isRunning = copy.State.Running ||
    await call("DELETE", "").then(() => false, acceptConflict);
  if (isRunning) await call("DELETE", "?force=true");
  const hasRunBesideTask = endedMs > timeMs(taskContainer.State.StartedAt);
  return { HasRun: isRunning || hasRunBesideTask, Stays: false };
}

/** Returns true if the container's state did not allow the call, and throws any other error. */
function acceptConflict(error: unknown): true {
  if (error instanceof EngineError && error.status === 409) return true;
  throw error;
}
