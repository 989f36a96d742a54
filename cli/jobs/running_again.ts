/** Work on data ends before the tasks with that data start. The leader judges their return. */
import { withCause } from "@/src/base/errors.ts";
import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { filtersText } from "@/src/client/query.ts";
import { dataWait } from "@/src/model/data/data_waits.ts";
import { awaitedBy, awaitedServices } from "@/src/model/services/dependencies.ts";
import { timeMs } from "@/src/model/meta.ts";
import { isOneOff } from "@/src/model/services/one_off.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { poorHealth } from "@/src/model/tasks/task_health.ts";
import { isUp, LONG_RUN_MS } from "@/src/model/tasks/task_restarts.ts";
import { InterruptedError, NotConvergedError } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { projectOf } from "@/src/model/stacks/project_home.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { RUNS_ON_OLDER_FILES } from "@/src/model/project_files/leaving_files.ts";
import { followOperation } from "./operate.ts";
import type { StackMoveAnswer } from "@/src/features/volumes/moves/stack_move.model.ts";

/** The tasks that were meant to run before the work began. */
export type Before = readonly ApiTask[];

interface AfterMove {
  readonly project?: StackMoveAnswer["Project"];
  /** When the move stopped the tasks, by the leader's clock. */
  readonly stoppedMs?: number | undefined;
}

export const tasksBefore = ({ client }: VerbContext): Promise<Before> =>
  client.get("/tasks", { query: { filters: filtersText([], { "desired-state": ["running"] }) } });

/**
 * Waits until the services with this data, and those that depend on them, are as well as before. It
 * names those that are not, and leaves the exit code to the caller, because the work on the data is
 * done. Services that follow the data's project to another node count too.
 * @param done what has happened, such as `the data has moved`
 * @returns whether all of these services were seen to run
 * @throws InterruptedError; NotConvergedError if a service has arrived with older files
 */
export async function untilRunningAgain(
  context: VerbContext,
  before: Before,
  names: readonly string[],
  done: string,
  { project, stoppedMs }: AfterMove = {},
): Promise<boolean> {
  const { client, warn } = context;
  const users = before.filter((task) => dataNames(task).some((name) => names.includes(name)));
  const followers = project?.Followers ?? [];
  if (!users.some(isAwaited) && followers.length === 0) return true;
  try {
    const all = await client.get<ApiService[]>("/services");
    const own = withDependents(users, all);
    const projects = own.flatMap(({ Spec }) => projectOf(Spec) ?? []);
    const isNamed = (one: ApiService): boolean =>
      own.includes(one) || followers.includes(one.Spec.Name!);
    const Services = all.flatMap((one) => {
      const { ID, Spec, Schedule } = one;
      const tasks = before.filter((task) => task.ServiceID === ID && isAwaited(task));
      if (tasks.length === 0 || Schedule || isOneOff(Spec) || isStopped(Spec)) return [];
      if (!isNamed(one) && !projects.includes(projectOf(Spec) ?? "")) return [];
      const Goal = isNamed(one) && tasks.every(wasWell) ? "stable" as const : "started" as const;
      return { ID, Goal, ...(followers.includes(Spec.Name!) && { NodeID: project!.NodeID }) };
    });
    const record = await followOperation(context, { Kind: "wait", Services });
    const placeOf = ({ ServiceID, NodeID }: ApiTask): string => `${ServiceID} ${NodeID}`;
    const places = new Set(before.map(placeOf));
    const moved = (await tasksBefore(context)).filter((task) => !places.has(placeOf(task)));
    const running = record.Services.filter(({ ID, Reason }) =>
      !Reason &&
      (all.some((one) => one.ID === ID && isNamed(one)) ||
        moved.some(({ ServiceID }) => ServiceID === ID))
    ).map(({ Name }) => Name);
    if (running.length > 0) warn(`Running again: ${running.sort().join(", ")}`);
    const failed = record.Services.filter(({ State }) => State === "failed");
    for (const { Reason } of failed) warn(`warning: ${done}, but ${Reason}`);
    if (failed.length === 0 && stoppedMs) {
      const paused = moved.filter((task) => Services.some(({ ID }) => ID === task.ServiceID));
      maybeTellPause(context, paused, stoppedMs);
    }
    await checkNoOlderFiles(context, all.filter((one) => leftWithFiles(one, moved)), done);
    return failed.length === 0;
  } catch (error) {
    if (error instanceof NotConvergedError) throw error;
    if (error instanceof InterruptedError) {
      warn(`No longer waiting: ${done}.`);
      throw error;
    }
    warn(withCause(`warning: ${done}, but it is not known whether its services run`, error));
    return false;
  }
}

/** The last change of a task that has just started is its start, or its first good health check. */
function maybeTellPause({ warn }: VerbContext, tasks: Before, stoppedMs: number): void {
  const pauseMs = Math.max(...tasks.map(({ UpdatedAt }) => timeMs(UpdatedAt))) - stoppedMs;
  if (pauseMs > 0) {
    warn(`Paused for ${(pauseMs / 1000).toFixed(1)} s, until the last service ran again`);
  }
}

/** The files of a project travel as secrets and configs. */
function leftWithFiles({ ID, Spec }: ApiService, moved: Before): boolean {
  const { Secrets = [], Configs = [] } = Spec.TaskTemplate?.ContainerSpec ?? {};
  return Secrets.length + Configs.length > 0 && moved.some(({ ServiceID }) => ServiceID === ID);
}

/** A mount can outgrow the limits after a move's last check, when the data has no way back. */
async function checkNoOlderFiles(
  { client }: VerbContext,
  moved: readonly ApiService[],
  done: string,
): Promise<void> {
  if (moved.length === 0) return;
  const { Problems } = await client.get<ProblemList>("/fleet/problems");
  const older = Problems.find(({ Title, Subject }) =>
    Title === RUNS_ON_OLDER_FILES && moved.some(({ Spec }) => Spec.Name === Subject)
  );
  if (!older) return;
  const { Subject, Sentence, WayOut } = older;
  throw new NotConvergedError(`${done}, but not all files of ${Subject}: ${Sentence}; ${WayOut}`);
}

/** Of a task that was unhealthy, or that exits with 0 all day, only its start is expected. */
const wasWell = ({ Status }: ApiTask): boolean =>
  !poorHealth(Status) &&
  !(Status.Restarts && Status.Restarts.Err === undefined && Status.Restarts.RanMs < LONG_RUN_MS);

/** Most backups only freeze containers. This waits for the tasks that a backup has stopped. */
export async function untilRunningAfterBackup(
  context: VerbContext,
  before: Before,
  names: readonly string[],
): Promise<void> {
  const running = before.filter(({ Status }) => isUp(Status));
  const runOf = ({ ID, Status }: ApiTask) => `${ID} ${Status.ContainerStatus?.PID}`;
  const runs = new Set((await tasksBefore(context).catch(() => running)).map(runOf));
  const stopped = running.filter((task) => !runs.has(runOf(task))).flatMap(dataNames);
  const own = names.filter((name) => stopped.includes(name));
  await untilRunningAgain(context, running, own, "the backup is made");
}

/** A task that was crashing, or had no node for another reason, gains nothing from the work. */
const isAwaited = (task: ApiTask): boolean =>
  isUp(task.Status) || dataWait(task) !== undefined || awaitedBy(task).length > 0;

function withDependents(users: Before, all: readonly ApiService[]): ApiService[] {
  const found = new Set(all.filter(({ ID }) => users.some(({ ServiceID }) => ServiceID === ID)));
  for (const { Spec: { Name } } of found) {
    for (const other of all) {
      if (awaitedServices(other.Spec).some(({ name }) => name === Name)) found.add(other);
    }
  }
  return [...found];
}
