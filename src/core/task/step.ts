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

interface StepOptions {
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
  options: StepOptions,
): Promise<TaskStatus | undefined> {
  if (isTerminal(status.State)) return undefined;
  const current = { task, status, controller, options };
  if (compareStates(task.DesiredState, "shutdown") >= 0) return await shutDown(current);
  switch (status.State) {
    case "new":
    case "allocated":
    case "pending":
    case "assigned":
      return next(current, "accepted", "accepted");
    case "accepted":
      return next(current, "preparing", "preparing");
    case "preparing":
      return await prepare(current);
    case "ready":
      if (compareStates(task.DesiredState, "running") < 0) return undefined;
      await options.untilFree?.(task, options.signal);
      return next(current, "starting", "starting");
    case "starting":
      return await start(current);
    case "running":
      // No `await`: a task runs for long, and the memory of this call is freed meanwhile.
      return untilExit(current).then((exit) => statusAfterExit(current, exit));
    default:
      return undefined;
  }
}

/** The arguments of one call of {@link step}. */
interface Step {
  readonly task: Task;
  readonly status: TaskStatus;
  readonly controller: Controller;
  readonly options: StepOptions;
}

async function shutDown(current: Step): Promise<TaskStatus> {
  const { task, status, controller, options } = current;
  if (status.State === "running" && !task.StopGrace?.Kills) {
    await options.drain?.(task, status, options.signal);
  }
  await controller.shutdown(options.signal, undefined, task.StopGrace);
  const hasFacts = compareStates(status.State, task.CreateOnly ? "ready" : "starting") >= 0;
  return next(current, "shutdown", "shutdown", hasFacts ? await factsOf(controller) : {});
}

function prepare(current: Step): Promise<TaskStatus> {
  const { controller, options: { signal, report } } = current;
  return attempt(() => controller.prepare(signal, report), signal, {
    done: () => next(current, "ready", "prepared"),
    failed: (error) =>
      error instanceof InterruptedError
        ? next(current, "failed", INTERRUPTED, failure(error))
        : next(current, "rejected", "preparing", failure(error)),
  });
}

async function start(current: Step): Promise<TaskStatus> {
  const { task, controller, options: { signal } } = current;
  const stoppedAt = stopOf(task);
  const found = stoppedAt && await controller.facts();
  if (found && !wasStartedSince(stoppedAt, found)) {
    return stoppedStatus(next(current, "running", "", inStatus(found)), stoppedAt);
  }
  const onRun = (facts: TaskFacts) => reportRun(current, facts);
  return await attempt(() => controller.start(signal, onRun), signal, {
    done: async () => started(current, await factsOf(controller)),
    failed: async (error) =>
      next(current, "failed", error instanceof InterruptedError ? INTERRUPTED : "starting", {
        ...await factsOf(controller),
        ...failure(error),
      }),
  });
}

function untilExit(current: Step): Promise<Exit> {
  const { status, controller, options } = current;
  // A reboot must not turn the program's own end into an interruption, which is resumed.
  if (status.Message === DOWN.exited) {
    return Promise.resolve({ code: status.ContainerStatus?.ExitCode || 1 });
  }
  return controller.wait(options.signal, (facts) => reportRun(current, facts));
}

async function statusAfterExit(current: Step, first: Exit): Promise<TaskStatus> {
  const { controller, options } = current;
  const { exit, restarts, isOpen, stoppedAt }: AfterExit =
    await options.afterExit?.(first, options.signal) ?? { exit: first };
  const facts = { ...await factsOf(controller), ...(restarts && { Restarts: restarts }) };
  if (isOpen) return next(current, "running", DOWN.waiting, facts);
  if (!exit) return started(current, facts);
  if (exit.interrupted) {
    const stop = stoppedAt && { StoppedAt: stoppedAt };
    return next(current, "failed", INTERRUPTED, { ...facts, ...stop, Err: exitSentence(exit) });
  }
  if (isSuccess(exit)) return next(current, "complete", "finished", facts);
  return next(current, "failed", "started", { ...facts, Err: exitSentence(exit) });
}

/** The status with which a step ends. */
function next(
  { status, options }: Step,
  to: TaskState,
  message: string,
  more: Partial<TaskStatus> = {},
): TaskStatus {
  return {
    ...withoutHook(carriedOver(status)),
    Message: message,
    ...more,
    State: to,
    Timestamp: timeText(options.now()),
  };
}

/** The engine forgets the health of a program that has ended, and the next step reports the end. */
function started(current: Step, facts: Partial<TaskStatus>): TaskStatus {
  const { HasCheck, PID } = facts.ContainerStatus ?? {};
  const message = HasCheck && PID === 0 ? HEALTH_MESSAGES.starting : "started";
  return next(current, "running", message, facts);
}

function reportRun({ status, options }: Step, facts: TaskFacts): void {
  const isBack = isDown(status) && facts.container !== undefined;
  const kept = isBack ? recovered(status) : carriedOver(status);
  // The status of a running task has the time of its start, which must not date its end.
  const ended = facts.down && !isDown(status) && { Timestamp: timeText(facts.down.foundMs) };
  options.runs?.({ ...kept, ...inStatus(facts), ...ended });
}

/** The part of a status that the next status keeps. */
const carriedOver = (status: TaskStatus): TaskStatus =>
  poorHealth(status) ? recovered(status) : released(status);

function recovered(status: TaskStatus): TaskStatus {
  const { Err: _, StoppedAt: __, ...rest } = status;
  return { ...rest, Message: "started" };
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
