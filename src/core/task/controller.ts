import type {
  ContainerStatus,
  Fault,
  HookOutput,
  StopGrace,
  Task,
} from "../../model/tasks/task.ts";
import type { NodeDescription } from "../../model/nodes/node.ts";
import type { PortConfig } from "../../model/services/service_spec.ts";
import type { PoorHealth } from "../../model/tasks/task_health.ts";
import { sentenceOf, type Wait } from "../../model/tasks/wait.ts";

/** The result of a task's program. */
export interface Exit {
  readonly code: number;
  /**
   * The reason for the task's end if the exit code does not show it: out of memory, unhealthy, or
   * removed.
   */
  readonly reason?: string;
  /** When the program ended. The engine tells of it only after it has removed the devices. */
  readonly endedMs?: number;
  /** The program did not exit by itself: a user stopped it, or the engine shut down. */
  readonly interrupted?: true;
  /** The interruption was `docker stop` or `docker kill`. */
  readonly byPerson?: boolean;
  /** The node has stopped the program, because its health check failed or it has lost a network. */
  readonly unhealthy?: true;
  /** The task can never run again: its container is gone, or its lease has run out. */
  readonly final?: true;
}

export const isSuccess = ({ code, reason, interrupted }: Exit): boolean =>
  code === 0 && reason === undefined && !interrupted;

/**
 * The error message for a task that did not succeed. Exit codes are reported in Swarm's wording.
 */
export function exitSentence({ code, reason, interrupted }: Exit): string {
  if (code === 0 && interrupted) {
    return `task: ${reason ?? "the container was stopped, not by its own program"}`;
  }
  return `task: non-zero exit (${code})${reason === undefined ? "" : `: ${reason}`}`;
}

/** Container details in a task's status. Available once the task has reached `starting`. */
export interface TaskFacts {
  readonly container?: ContainerStatus;
  readonly ports?: readonly PortConfig[];
  /**
   * Set while a container that stopped in the agent's absence has not started again. `foundMs` is
   * when the agent found it stopped, because a power cut leaves no time of its own.
   */
  readonly down?: { readonly foundMs: number; readonly reason?: string };
  /** Set if the container runs although it is not healthy. */
  readonly health?: { readonly state: PoorHealth; readonly reason?: string };
  /** Set if the container runs, or was stopped, although a hook has failed. */
  readonly failedHook?: string;
  readonly hookOutput?: HookOutput;
  /** Of a container that does not run: when it last started, and when its engine did. */
  readonly startedMs?: number;
  readonly engineBeganMs?: number | undefined;
  /** Another program has started a copy of the container since its end. */
  readonly isReplaced?: boolean;
  /** The engine has refused a person's start since the container's last run. */
  readonly isStartAsked?: boolean;
}

/**
 * Manages one task on its node. Every method is idempotent, so it can be retried after a crash.
 * Failures are thrown, and their message becomes the task's error. After an abort, nothing
 * continues in the background.
 */
export interface Controller {
  /**
   * Prepares the image, files and container, without starting anything. During a slow preparation,
   * `report` is called periodically with a progress message.
   */
  prepare(signal: AbortSignal, report?: (sentence: string) => void): Promise<void>;
  /**
   * Starts the program and, if it has a health check, waits until it is healthy. That wait can take
   * minutes, so the container's details are passed to the `runs` callback before the wait begins.
   * A revived task starts the container of its earlier life, with the files of its present spec.
   */
  start(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void>;
  /**
   * Resolves when the program has ended, for any reason. The `runs` callback receives the
   * container's details when the wait begins, and again when they change.
   */
  wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit>;
  /**
   * Asks the program to stop, and kills it after its grace period. Does nothing if the program is
   * not running. `maxGraceMs` shortens the grace period, also that of a stop in progress.
   * `grace` replaces it.
   */
  shutdown(signal: AbortSignal, maxGraceMs?: number, grace?: StopGrace): Promise<void>;
  /**
   * Starts an ended program again, and waits like `start`. Fails unless each folder in `births`
   * still has that birth time. A program that a person has started passes the same checks.
   */
  resume?(signal: AbortSignal, births: Readonly<Record<string, string>>): Promise<void>;
  /**
   * Tells the engine whether a person may start the stopped container. Each wrapper that checks starts
   * adds its own verdict. `start` and `resume` need no such permission. Returns false after a ban.
   */
  allowStart?(signal: AbortSignal, isAllowed: boolean): Promise<boolean> | undefined;
  /** Removes everything that the task left on the node, if anything. */
  remove(signal: AbortSignal): Promise<void>;
  facts(): Promise<TaskFacts>;
}

/** Runs tasks on a node: describes the node and creates a controller for each task. */
export interface Executor {
  describe(signal: AbortSignal): Promise<NodeDescription>;
  controller(task: Task): Controller;
  /** Ids of this cluster's tasks that still have any resources on this node. */
  taskIds(signal: AbortSignal): Promise<string[]>;
  /**
   * Ids of this cluster's tasks that have a running container. Only needed if users or other
   * programs can start the executor's containers.
   * @param ignored tasks that the answer may leave out, which makes it cheaper
   */
  runningTaskIds?(signal: AbortSignal, ignored?: readonly string[]): Promise<string[]>;
  /**
   * Calls `wake` when a user or another program may have started a container. Returns a function
   * that ends the watch.
   */
  watchStarts?(wake: () => void): () => void;
  /** Calls `wake` when any container of the engine starts or ends, until the signal aborts. */
  watchNeighbours?(wake: () => void, signal: AbortSignal): Promise<void>;
  /** Removes the leftover resources of a task that no longer exists in the cluster. */
  removeUnknown(taskId: string, signal: AbortSignal): Promise<void>;
}

/** A transient failure, for example while the engine restarts. The step is retried. */
export class TemporaryError extends Error {
  override readonly name = "TemporaryError";
}

/** A start that the node has ended through no fault of the task. */
export class InterruptedError extends Error {
  override readonly name = "InterruptedError";
}

/** A failed preparation or start whose cause the managers can act on. */
export class StartError extends Error {
  constructor(message: string, readonly fault: Fault | undefined) {
    super(message);
  }
}

/** The node holds back a start. The step is retried, and the task's status has the reason. */
export class HeldError extends TemporaryError {
  constructor(readonly wait: Wait) {
    super(sentenceOf(wait));
  }
}
