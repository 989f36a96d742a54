/**
 * A node can start a task's container again. The task's state never goes back, so it stays
 * `running` between two runs, and its status message says that the program is down.
 */
import { timeMs, timeText } from "../meta.ts";
import { DATA_MOVES, type Task, type TaskStatus } from "./task.ts";

/** A run of this length resets the back-off, as under Docker. */
export const LONG_RUN_MS = 10_000;

/** The status messages of a `running` task whose program is down. */
export const DOWN = {
  /**
   * The program starts again at once. That is sooner than all nodes' load balancers could drop the
   * task, so it keeps its traffic.
   */
  restarting: "restarting",
  waiting: "waits to restart",
  /**
   * The node does not start the program again. Either a person has stopped the container, or the
   * restart policy allows no further run, and no manager knows that yet.
   */
  exited: "exited",
} as const;

const DOWN_MESSAGES: readonly (string | undefined)[] = Object.values(DOWN);

type StateAndMessage = { readonly State: string; readonly Message?: string | undefined };

/** Whether the task is `running`, but its program is between two runs or stopped. */
export const isDown = ({ State, Message }: StateAndMessage): boolean =>
  State === "running" && DOWN_MESSAGES.includes(Message);

/** Whether the task's program runs. */
export const isUp = (status: StateAndMessage): boolean =>
  status.State === "running" && !isDown(status);

/**
 * Marks a task as restarting if it is reported as up, but has no process. A program that ends at
 * once is first reported in that way.
 */
export const withKnownEnd = (task: Task): Task =>
  isUp(task.Status) && task.Status.ContainerStatus?.PID === 0
    ? { ...task, Status: { ...task.Status, Message: DOWN.restarting } }
    : task;

/** When the task's present or last run began. */
export function startedMs({ RunningAt, Status }: Task): number {
  const runsAfterRestart = Status.Restarts && isUp(Status);
  if (runsAfterRestart) return timeMs(Status.Timestamp);
  return timeMs(RunningAt ?? Status.Timestamp);
}

export const takesTraffic = (status: StateAndMessage): boolean =>
  isUp(status) || (status.State === "running" && status.Message === DOWN.restarting);

/**
 * The state that tables show. A task that fleet has stopped to move, back up or restore its data
 * shows `shutdown`, because it has not failed.
 */
export function shownState(
  status: StateAndMessage & {
    readonly Err?: string | undefined;
    readonly StoppedAt?: string | undefined;
  },
): string {
  if (status.Err === DATA_MOVES) return "shutdown";
  if (!isDown(status)) return status.State;
  if (status.StoppedAt) return "stopped";
  return status.Message === DOWN.exited ? "exited" : "restarting";
}

/**
 * How often this replica has been restarted with this spec, whether by a new task or by the node in
 * the same container.
 */
export const attemptsOf = ({ Attempts = 0, Status }: Task): number =>
  Attempts + (Status.Restarts?.Count ?? 0);

/** Docker's errors begin with `task:`, which tells a person nothing. */
export const withoutTaskWord = (error: string): string => error.replace(/(?<=^|[:;] )task: /g, "");

/** A task's error, with the number of its restarts. */
export function errorWithRestarts({ Err, Restarts }: TaskStatus): string | undefined {
  if (Err === DATA_MOVES) return undefined;
  if (!Restarts?.Count) return Err;
  const count = `${Restarts.Count} ${Restarts.Count === 1 ? "restart" : "restarts"}`;
  const lastCrash = `last: ${withoutTaskWord(Restarts.Err ?? "exit (0)")}`;
  return `${count}; ${Err ?? lastCrash}`;
}

/** The tasks, each followed by its last crash in the form of an ended task with the same id. */
export function withCrashes(tasks: Iterable<Task>): Task[] {
  return [...tasks].flatMap((task): Task[] => {
    const { Restarts, ContainerStatus } = task.Status;
    if (!Restarts) return [task];
    const { At, RanMs, Err } = Restarts;
    const Status: TaskStatus = {
      ...(Err === undefined ? { State: "complete" } : { State: "failed", Err }),
      Timestamp: At,
      ...(ContainerStatus && { ContainerStatus }),
    };
    const RunningAt = timeText(Math.max(0, timeMs(At) - Math.max(0, RanMs)));
    return [task, { ...task, DesiredState: "shutdown", Status, RunningAt }];
  });
}
