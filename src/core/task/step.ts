import { compareStates, isTerminal, type TaskState } from "../../model/tasks/task_state.ts";
import { timeText } from "../../model/meta.ts";
import {
  holdOf,
  INTERRUPTED,
  type Restarts,
  type Task,
  type TaskStatus,
} from "../../model/tasks/task.ts";
import {
  type Controller,
  type Exit,
  exitSentence,
  InterruptedError,
  isSuccess,
  StartError,
  type TaskFacts,
  TemporaryError,
} from "./controller.ts";
import { HEALTH_MESSAGES, poorHealth } from "../../model/tasks/task_health.ts";
import { DOWN, isDown } from "../../model/tasks/task_restarts.ts";
import { stopOf } from "../../model/containers/engine_stop.ts";
import { stoppedStatus, wasStartedSince } from "./stopped.ts";

/** The exit that ends the task, or else the record of a task whose program runs again. */
export interface AfterExit {
  readonly exit?: Exit;
  readonly restarts?: Restarts | undefined;
  /** The program has ended in another way since, so the next step must ask how. */
  readonly isOpen?: true;
  /** The task ends, and its successor inherits its stop at the engine. */
  readonly stoppedAt?: string | undefined;
}

/**
 * Advances a task by exactly one lifecycle step and returns its new status, or `undefined` when
 * there is nothing to do until the task changes. States and messages match SwarmKit's, except for
 * {@link INTERRUPTED}.
 *
 * @throws TemporaryError when the step must be retried
 * @throws `signal.reason` when the step is aborted
 */
export async function step(
  task: Task,
  status: TaskStatus,
  controller: Controller,
  options: {
    readonly now: () => number;
    readonly signal: AbortSignal;
    /** Called periodically with a progress message while the task is being prepared. */
    readonly report?: (sentence: string) => void;
    /**
     * Called each time the container starts, including after `docker restart`, with a status that
     * contains the container's details.
     */
    readonly runs?: (status: TaskStatus) => void;
    /** Called before a running task is stopped; resolves once no more traffic is sent to it. */
    readonly drain?: (task: Task, status: TaskStatus, signal: AbortSignal) => Promise<void>;
    /** Called before a prepared task is started; resolves once the task may use its data. */
    readonly untilFree?: (task: Task, signal: AbortSignal) => Promise<void>;
    /** Called when the program has ended. It can start the program again. */
    readonly afterExit?: (exit: Exit, signal: AbortSignal) => Promise<AfterExit>;
  },
): Promise<TaskStatus | undefined> {
  const state: TaskState = status.State;
  const { signal, now } = options;
  const { Err: _, StoppedAt: __, ...healthy } = status;
  const base = poorHealth(status) ? { ...healthy, Message: "started" } : released(status);
  const next = (to: TaskState, message: string, more: Partial<TaskStatus> = {}): TaskStatus => ({
    ...withoutHook(base),
    Message: message,
    ...more,
    State: to,
    Timestamp: timeText(now()),
  });
  // The engine forgets the health of a program that has ended, and the next step reports the end.
  const started = (facts: Partial<TaskStatus>): TaskStatus => {
    const { HasCheck, PID } = facts.ContainerStatus ?? {};
    return next("running", HasCheck && PID === 0 ? HEALTH_MESSAGES.starting : "started", facts);
  };
  const runs = (facts: TaskFacts) => {
    const isBack = isDown(status) && facts.container !== undefined;
    options.runs?.({ ...isBack ? { ...healthy, Message: "started" } : base, ...inStatus(facts) });
  };
  if (isTerminal(state)) return undefined;

  if (compareStates(task.DesiredState, "shutdown") >= 0) {
    if (state === "running" && !task.StopGrace?.Kills) await options.drain?.(task, status, signal);
    await controller.shutdown(signal, undefined, task.StopGrace);
    const hasFacts = compareStates(state, task.CreateOnly ? "ready" : "starting") >= 0;
    return next("shutdown", "shutdown", hasFacts ? await factsOf(controller) : {});
  }
  switch (state) {
    case "new":
    case "allocated":
    case "pending":
    case "assigned":
      return next("accepted", "accepted");
    case "accepted":
      return next("preparing", "preparing");
    case "preparing":
      return await attempt(() => controller.prepare(signal, options.report), signal, {
        done: () => next("ready", "prepared"),
        failed: (error) =>
          error instanceof InterruptedError
            ? next("failed", INTERRUPTED, failure(error))
            : next("rejected", "preparing", failure(error)),
      });
    case "ready":
      if (compareStates(task.DesiredState, "running") < 0) return undefined;
      await options.untilFree?.(task, signal);
      return next("starting", "starting");
    case "starting": {
      const stoppedAt = stopOf(task);
      const found = stoppedAt && await controller.facts();
      if (found && !wasStartedSince(stoppedAt, found)) {
        return stoppedStatus(next("running", "", inStatus(found)), stoppedAt);
      }
      return await attempt(() => controller.start(signal, runs), signal, {
        done: async () => started(await factsOf(controller)),
        failed: async (error) =>
          next("failed", error instanceof InterruptedError ? INTERRUPTED : "starting", {
            ...await factsOf(controller),
            ...failure(error),
          }),
      });
    }
    case "running": {
      // A reboot must not turn the program's own end into an interruption, which is resumed.
      const ended: Promise<Exit> = status.Message === DOWN.exited
        ? Promise.resolve({ code: status.ContainerStatus?.ExitCode || 1 })
        : controller.wait(signal, runs);
      // No `await`: a task runs for long, and the memory of this call is freed meanwhile.
      return ended.then(async (first) => {
        const { exit, restarts, isOpen, stoppedAt }: AfterExit =
          await options.afterExit?.(first, signal) ?? { exit: first };
        const facts = { ...await factsOf(controller), ...(restarts && { Restarts: restarts }) };
        if (isOpen) return next("running", DOWN.waiting, facts);
        if (!exit) return started(facts);
        if (exit.interrupted) {
          const stop = stoppedAt && { StoppedAt: stoppedAt };
          return next("failed", INTERRUPTED, { ...facts, ...stop, Err: exitSentence(exit) });
        }
        if (isSuccess(exit)) return next("complete", "finished", facts);
        return next("failed", "started", { ...facts, Err: exitSentence(exit) });
      });
    }
    default:
      return undefined;
  }
}

/** The status without the reason for which the node has held the task back. */
export function released(status: TaskStatus): TaskStatus {
  const { Err: _, Fault: __, ...rest } = status;
  return holdOf(status) ? rest : status;
}

/** The controller says with each step whether a hook has failed. */
function withoutHook(status: TaskStatus): TaskStatus {
  const { Err: _, Fault, ...rest } = status;
  return Fault?.Hook ? rest : status;
}

async function attempt<T>(
  act: () => Promise<void>,
  signal: AbortSignal,
  outcome: {
    done: () => T | Promise<T>;
    failed: (error: unknown) => T | Promise<T>;
  },
): Promise<T> {
  try {
    await act();
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof TemporaryError) throw error;
    return await outcome.failed(error);
  }
  return await outcome.done();
}

const failure = (error: unknown): Partial<TaskStatus> => ({
  Err: error instanceof Error ? error.message : String(error),
  ...(error instanceof StartError ? { Fault: error.fault ?? {} } : {}),
});

async function factsOf(controller: Controller): Promise<Partial<TaskStatus>> {
  try {
    return inStatus(await controller.facts());
  } catch {
    return {};
  }
}

function inStatus(
  { container, ports, health, down, failedHook, hookOutput }: TaskFacts,
): Partial<TaskStatus> {
  return {
    ...(failedHook ? { Err: failedHook, Fault: { Hook: failedHook } } : {}),
    ...(hookOutput ? { HookOutput: hookOutput } : {}),
    ...(down ? { Message: DOWN.waiting } : {}),
    ...(down?.reason ? { Err: down.reason } : {}),
    ...(health ? { Message: HEALTH_MESSAGES[health.state] } : {}),
    ...(health?.reason ? { Err: health.reason } : {}),
    ...(container ? { ContainerStatus: container } : {}),
    ...(ports ? { PortStatus: { Ports: ports } } : {}),
  };
}
