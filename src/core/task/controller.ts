import type { ContainerStatus, Task } from "../../model/task.ts";
import type { NodeDescription } from "../../model/node.ts";
import type { PortConfig } from "../../model/service_spec.ts";

/** The result of a task's program. */
export interface Exit {
  readonly code: number;
  /**
   * The reason for the task's end if the exit code does not show it: out of memory, unhealthy, or
   * removed.
   */
  readonly reason?: string;
  /** The program did not exit by itself: a user stopped it, or the engine shut down. */
  readonly interrupted?: true;
}

/** The error message for an unsuccessful end. Exit codes are reported in Swarm's words. */
export function exitSentence({ code, reason, interrupted }: Exit): string {
  if (code === 0 && interrupted) return "task: the container was stopped, not by its own program";
  return `task: non-zero exit (${code})${reason === undefined ? "" : `: ${reason}`}`;
}

/** What a task's status says about its container, from the state `starting` on. */
export interface TaskFacts {
  readonly container?: ContainerStatus;
  readonly ports?: readonly PortConfig[];
}

/**
 * Manages one task on its node. Every method is idempotent, so it can be retried after a crash.
 * Failures are thrown, and their message becomes the task's error. After an abort, nothing
 * continues in the background.
 */
export interface Controller {
  /**
   * Prepares image, files and container, without starting anything. If this takes long, `report`
   * gets a sentence about the progress from time to time.
   */
  prepare(signal: AbortSignal, report?: (sentence: string) => void): Promise<void>;
  /**
   * Starts the program and, if it has a health check, waits until it is healthy. That wait can take
   * minutes, so `runs` is called with the container's facts before it begins.
   */
  start(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void>;
  /**
   * Resolves when the program has ended, for any reason. `runs` is called with the container's
   * facts at the start, and again when `docker restart` changes them.
   */
  wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit>;
  /**
   * Asks the program to end, and kills it after its grace period. Does nothing if the program does
   * not run.
   */
  shutdown(signal: AbortSignal): Promise<void>;
  /** Removes everything that the task left on the node, if anything. */
  remove(signal: AbortSignal): Promise<void>;
  facts(): Promise<TaskFacts>;
}

/** The node's side of running tasks: describes the node and creates controllers. */
export interface Executor {
  describe(signal: AbortSignal): Promise<NodeDescription>;
  controller(task: Task): Controller;
  /** Ids of all tasks of this cluster that left anything on this node. */
  taskIds(signal: AbortSignal): Promise<string[]>;
  /**
   * Ids of tasks of this cluster whose container runs. Not implemented by executors whose
   * containers only fleet can start.
   */
  runningTaskIds?(signal: AbortSignal): Promise<string[]>;
  /**
   * Calls `wake` when a user or another program may have started a container. Returns a function
   * that ends the watch.
   */
  watchStarts?(wake: () => void): () => void;
  /** Removes the remains of a task that the cluster no longer has. */
  removeUnknown(taskId: string, signal: AbortSignal): Promise<void>;
}

/** A transient failure, for example while the engine restarts. The step is retried. */
export class TemporaryError extends Error {
  override readonly name = "TemporaryError";
}
