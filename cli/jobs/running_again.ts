/** Work on data ends before the tasks with that data start. Commands wait for these tasks here. */
import { messageOf } from "../../src/base/errors.ts";
import { shellWord } from "../../src/base/shell_words.ts";
import type { ApiService, ApiTask } from "../../src/client/api_types.ts";
import { filtersText } from "../../src/client/query.ts";
import { dataWait } from "../../src/model/data_waits.ts";
import { awaitedBy, awaitedServices } from "../../src/model/dependencies.ts";
import { isOneOff } from "../../src/model/one_off.ts";
import { isStopped } from "../../src/model/stopped.ts";
import { isEvicted, waitOf } from "../../src/model/task.ts";
import { dataNames } from "../../src/model/task_data.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import { errorWithRestarts, isUp } from "../../src/model/task_restarts.ts";
import { containersOf, tasksOf } from "../compose/containers.ts";
import type { Container } from "../compose/containers.ts";
import { InterruptedError } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { awaitJob, leavable } from "./follow.ts";
import type { StackMoveAnswer } from "../../src/features/volumes/model/stack_backup.ts";
import { projectOf } from "../../src/model/project_home.ts";

const MAX_WAIT_MS = 600_000;
/** As in `fleet up`: long enough to notice a program that refuses its data. */
const STABLE_MS = 500;
/** How long the wait goes on once no task is simply starting, by the trouble of the others. */
const PATIENCE_MS = {
  /** Its restart policy allows no other start. */
  ended: 0,
  /** It needs other data, a node or a dependency. The leader may have yet to see the new data. */
  hindered: 5_000,
  /** It crashes, is unhealthy or waits for other work. This can pass with the next try. */
  ailing: 60_000,
} as const;

/** The tasks that were meant to run before the work began. */
export type Before = readonly ApiTask[];

export const tasksBefore = ({ client }: VerbContext): Promise<Before> =>
  client.get("/tasks", { query: { filters: filtersText([], { "desired-state": ["running"] }) } });

/**
 * Waits until the services with this data, and those that depend on them, are as well as before. It
 * names those that are not, and does not fail, because a script must not repeat or abandon work on
 * data that is done. Services that follow the data's project to another node count too.
 * @param done what has happened, such as `the data has moved`
 * @returns false unless the followers of `project` were seen to run on its node
 * @throws InterruptedError
 */
export async function untilRunningAgain(
  context: VerbContext,
  before: Before,
  names: readonly string[],
  done: string,
  project?: StackMoveAnswer["Project"],
): Promise<boolean> {
  const { client, env, warn } = context;
  const users = before.filter((task) => dataNames(task).some((name) => names.includes(name)));
  const followers = project?.Followers ?? [];
  if (!users.some(isAwaited) && followers.length === 0) return true;
  const comeback = new Comeback(before.filter(isAwaited), env.now(), project);
  const poll = async (signal: AbortSignal) => {
    const all = await client.get<ApiService[]>("/services", { signal });
    const own = withDependents(users, all);
    const projects = own.flatMap(({ Spec }) => projectOf(Spec) ?? []);
    const isNamed = (one: ApiService): boolean =>
      own.includes(one) || followers.includes(one.Spec.Name!);
    const watched = all.filter((one) =>
      isNamed(one) || projects.includes(projectOf(one.Spec) ?? "")
    )
      .filter(({ Spec, Schedule }) => !Schedule && !isOneOff(Spec) && !isStopped(Spec))
      .map((service) => ({ key: service.Spec.Name!, service }));
    const tasks = await tasksOf(client, watched);
    const left = before.filter((old) => tasks.some((task) => succeedsElsewhere(task, old)));
    const services = watched.filter(({ service }) =>
      isNamed(service) || left.some(({ ServiceID }) => ServiceID === service.ID)
    );
    const present = tasks.filter(({ ID }) => !left.some((old) => old.ID === ID));
    const containers = containersOf({ name: "", services }, present);
    const result = comeback.look(containers, env.now());
    return result ? { result } : "runs" as const;
  };
  try {
    const { running, troubles } = await leavable(
      context,
      () => [`No longer waiting: ${done}, and its services start in the background.`],
      (signal) => awaitJob(context, { title: "start", jobs: () => [], poll }, signal),
    );
    if (running.length > 0) warn(`Running again: ${running.join(", ")}`);
    for (const [name, why] of troubles) {
      warn(`warning: ${done}, but ${name} ${why}; see fleet diagnose ${shellWord(name)}`);
    }
    return !followers.some((name) => troubles.has(name));
  } catch (error) {
    if (error instanceof InterruptedError) throw error;
    warn(`warning: ${done}, but it is not known whether its services run: ${messageOf(error)}`);
    return followers.length === 0;
  }
}

const succeedsElsewhere = (task: ApiTask, old: ApiTask): boolean =>
  task.NodeID !== old.NodeID && task.CreatedAt > old.CreatedAt && slotOf(task) === slotOf(old) &&
  ["ready", "running"].includes(task.DesiredState);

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

const slotOf = ({ ServiceID, Slot, NodeID }: ApiTask): string => `${ServiceID}.${Slot || NodeID}`;

interface Outcome {
  readonly running: readonly string[];
  /** What is wrong with each other service, as the rest of a sentence. */
  readonly troubles: ReadonlyMap<string, string>;
}

/** Decides from successive looks when the wait is over. */
class Comeback {
  readonly #before: ReadonlyMap<string, ApiTask>;
  readonly #untilMs: number;
  /** The slots that have crashed or been unhealthy. Their next start is no progress. */
  readonly #ailing = new Set<string>();
  /** For each slot that is well: its present run, and when that was first seen. */
  readonly #runs = new Map<string, { readonly run: string; readonly sinceMs: number }>();
  readonly #project: StackMoveAnswer["Project"];
  #progressMs: number;

  constructor(before: Before, nowMs: number, project: StackMoveAnswer["Project"]) {
    this.#project = project;
    this.#before = new Map(before.map((task) => [slotOf(task), task]));
    this.#untilMs = nowMs + MAX_WAIT_MS;
    this.#progressMs = nowMs;
  }

  look(containers: readonly Container[], nowMs: number): Outcome | undefined {
    const [running, troubles] = [new Set<string>(), new Map<string, string>()];
    let patienceMs = -Infinity;
    for (const { key, state, task } of containers) {
      if (!task || !this.#before.has(slotOf(task))) continue;
      if (task.Status.State === "complete" && task.DesiredState === "shutdown") continue;
      const isAway = this.#project?.Followers.includes(key) && task.NodeID !== this.#project.NodeID;
      if (isAway && isUp(task.Status)) {
        patienceMs = Math.max(patienceMs, PATIENCE_MS.ailing);
        troubles.set(key, "runs on another node");
        continue;
      }
      if (this.#isBack(task, nowMs)) {
        running.add(key);
        continue;
      }
      const trouble = this.#troubleOf(task, state);
      if (!trouble) this.#progressMs = nowMs;
      patienceMs = Math.max(patienceMs, trouble ? PATIENCE_MS[trouble] : Infinity);
      troubles.set(key, troubleText(task));
    }
    if (nowMs < Math.min(this.#progressMs + patienceMs, this.#untilMs)) return undefined;
    return { running: [...running].filter((name) => !troubles.has(name)).sort(), troubles };
  }

  #isBack(task: ApiTask, nowMs: number): boolean {
    const [slot, { Status }] = [slotOf(task), task];
    const needsHealth = !poorHealth(this.#before.get(slot)!.Status);
    if (task.DesiredState !== "running" || !isUp(Status) || needsHealth && poorHealth(Status)) {
      this.#runs.delete(slot);
      return false;
    }
    const run = `${task.ID} ${Status.Restarts?.Count}`;
    if (this.#runs.get(slot)?.run !== run) this.#runs.set(slot, { run, sinceMs: nowMs });
    return nowMs - this.#runs.get(slot)!.sinceMs >= STABLE_MS;
  }

  #troubleOf(task: ApiTask, state: Container["state"]): keyof typeof PATIENCE_MS | undefined {
    if (task.DesiredState === "shutdown") return "ended";
    const [slot, kind] = [slotOf(task), waitOf(task)?.Kind];
    if (kind) return kind === "data-busy" ? "ailing" : "hindered";
    const isNew = task.ID !== this.#before.get(slot)!.ID;
    const hasFailed = state === "restarting" || poorHealth(task.Status) === "unhealthy" ||
      state === "exited" && !isEvicted(task) || isNew && (task.Status.Restarts?.Count ?? 0) > 0;
    if (hasFailed) this.#ailing.add(slot);
    // An older manager gives a pending task's reason only as a sentence.
    return this.#ailing.has(slot) || task.Status.State === "pending" && task.Status.Err
      ? "ailing"
      : undefined;
  }
}

function troubleText({ DesiredState, Status }: ApiTask): string {
  const error = errorWithRestarts(Status);
  if (DesiredState === "shutdown") {
    return `has ended, and its restart policy allows no other start${error ? `: ${error}` : ""}`;
  }
  if (poorHealth(Status) === "unhealthy") return "is unhealthy";
  return `is not up yet: ${error ?? (poorHealth(Status) ? Status.Message : Status.State)}`;
}
