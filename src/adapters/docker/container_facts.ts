/** What a container's inspection says about its task. */
import type { Exit, TaskFacts } from "../../core/task/controller.ts";
import { timeMs } from "../../model/meta.ts";
import { engineSentence } from "./container_text.ts";
import { publishedPorts } from "./inspection.ts";
import type { Inspection } from "./inspection.ts";

/**
 * The exit code of a killed process. fleet also reports this code for containers that were removed
 * or did not start.
 */
export const KILLED = 137;

export function factsOf(container: Inspection): TaskFacts {
  const ports = publishedPorts(container);
  const { Id: ContainerID, State: { Pid: PID, ExitCode } } = container;
  return { container: { ContainerID, PID, ExitCode }, ...(ports.length > 0 ? { ports } : {}) };
}

export function exitOf({ State, Config }: Inspection): Exit {
  const error = State.Error ? engineSentence(Config, State.Error) : undefined;
  if (State.Status === "created") {
    return { code: State.ExitCode || KILLED, reason: error ?? "container did not start" };
  }
  const reason = State.OOMKilled ? "out of memory" : error;
  return { code: State.ExitCode, endedMs: timeMs(State.FinishedAt), ...(reason ? { reason } : {}) };
}
