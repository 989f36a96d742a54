/** What a container's inspection says about its task. */
import type { Exit, TaskFacts } from "../../core/task/controller.ts";
import { timeMs } from "../../model/meta.ts";
import { engineSentence, unhealthySentence } from "./container_text.ts";
import { hasEnded, healthOf, type Inspection, publishedPorts } from "./inspection.ts";
import type { HookOutput, Task } from "../../model/tasks/task.ts";
import { keepsUnhealthy } from "../../model/tasks/task_health.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { portKey } from "../../model/ports/free_ports.ts";

/**
 * The exit code of a killed process. fleet also reports this code for containers that were removed
 * or did not start.
 */
export const KILLED = 137;

export function factsOf({ Publishing }: Task, container: Inspection): TaskFacts {
  // Clients find the mesh's ports in the service, whoever publishes them.
  const ofMesh = new Set(Publishing?.Ports.map(portKey));
  const ports = publishedPorts(container).filter((port) => !ofMesh.has(portKey(port)));
  const { Id: ContainerID, State: { Pid: PID, ExitCode, Status } } = container;
  const check = (healthOf(container) ?? "none") !== "none" && { HasCheck: true };
  const pause = Status === "paused" && { IsPaused: true };
  return {
    container: { ContainerID, PID, ExitCode, ...check, ...pause },
    ...(ports.length > 0 ? { ports } : {}),
  };
}

/** Why the hooks of the container's last run have failed. */
export type FailedHooks = Partial<Record<"post_start" | "pre_stop", string>>;

/** Also has the troubles in spite of which the task's container runs, or was stopped. */
export function reportedFacts(
  task: Task,
  container: Inspection,
  { failed, output }: { readonly failed: FailedHooks; readonly output: HookOutput },
): TaskFacts {
  const isCompose = followsCompose(task.ServiceAnnotations?.Labels);
  const failedHook = isCompose && failed[hasEnded(container) ? "pre_stop" : "post_start"];
  const state = !hasEnded(container) && keepsUnhealthy(task.Spec.ContainerSpec) &&
    healthOf(container);
  return {
    ...factsOf(task, container),
    ...(failedHook && { failedHook }),
    ...(isCompose && Object.keys(output).length > 0 && { hookOutput: output }),
    ...(state === "starting" && { health: { state } }),
    ...(state === "unhealthy" && { health: { state, reason: unhealthySentence(container) } }),
  };
}

export function exitOf({ State, Config }: Inspection): Exit {
  const error = State.Error ? engineSentence(Config, State.Error) : undefined;
  if (State.Status === "created") {
    return { code: State.ExitCode || KILLED, reason: error ?? "container did not start" };
  }
  const reason = State.OOMKilled ? "out of memory" : error;
  return { code: State.ExitCode, endedMs: timeMs(State.FinishedAt), ...(reason ? { reason } : {}) };
}
