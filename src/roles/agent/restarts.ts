import { sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import {
  type Executor,
  type Exit,
  exitSentence,
  HeldError,
  InterruptedError,
  isSuccess,
  type TaskFacts,
  TemporaryError,
} from "../../core/task/controller.ts";
import {
  afterRun,
  afterStart,
  isBrief,
  isNodesBusiness,
  pauseMs,
  policyRestarts,
} from "../../core/task/restart.ts";
import { type AssignmentSet, reasonNotToStart } from "../../core/task/resume.ts";
import type { AfterExit } from "../../core/task/step.ts";
import { timeText } from "../../model/meta.ts";
import { sharesNamespace } from "../../model/services/sharing.ts";
import { slotName, type Task, type TaskStatus } from "../../model/tasks/task.ts";
import { DOWN, isDown, isUp } from "../../model/tasks/task_restarts.ts";
import type { Runtime } from "../runtime.ts";
import type { NodeLeases } from "./node_leases.ts";
import type { WaitingTask } from "./resumption.ts";
import { type DownTask, untilStopEnds } from "./stopped_task.ts";
import { barsStarts, holdsStops } from "../../model/containers/engine_stop.ts";

/** How often a task that is down looks for a person's `docker start`, and for a manager. */
const LOOK_MS = 1_000;
const STOPPED = 'a person has stopped its container: "docker start" runs it again';
const SPENT = 'its restart policy allows no other run: "docker start" runs it again';

interface Parts extends Runtime {
  readonly executor: Pick<Executor, "watchStarts" | "watchNeighbours">;
  readonly leases: Pick<NodeLeases, "covers" | "veto"> | undefined;
  /** Whether the leader answers now, and the node has its assignments. */
  readonly hasManager: () => Promise<boolean>;
  readonly assignments: () => AssignmentSet;
  readonly tasks: () => readonly { task: Task; status: TaskStatus }[];
  readonly stop: (taskId: string, signal: AbortSignal) => Promise<void>;
}

/** What has become of an attempt to start. */
type Attempt =
  | { readonly kind: "runs" }
  /** `held` can pass by itself, `refused` needs a manager or a person, and `failed` is a crash. */
  | { readonly kind: "held" | "refused" | "failed"; readonly reason: string };

/**
 * Starts containers again whose programs have ended: always under Compose's rules or after a reboot,
 * and otherwise while no manager answers. A start that does not work ends the task once a manager can replace it.
 */
export class Restarts {
  readonly #parts: Parts;
  readonly #waiting = new Map<string, WaitingTask>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The tasks that wait for more than their back-off, by id. */
  get waiting(): ReadonlyMap<string, WaitingTask> {
    return this.#waiting;
  }

  /** Resolves when the program runs again, or when the task must end. */
  async afterExit(own: DownTask, exit: Exit, signal: AbortSignal): Promise<AfterExit> {
    const { task, status } = own.now();
    const { ID, ServiceID, DesiredState } = task;
    // Only a manager repeats a job.
    const isServer = ServiceID !== undefined && DesiredState === "running";
    if (!isServer || exit.final || !own.controller.resume) return { exit };
    try {
      const isStopped = status.StoppedAt || exit.byPerson && holdsStops(task);
      if (!isStopped) return await this.#untilDecided(own, exit, signal);
      this.#waiting.set(ID, { Name: slotName(task), Reason: STOPPED });
      const end = await untilStopEnds(own, exit, this.#parts, signal);
      if (end === "over") return { isOpen: true };
      const stop: Exit = { code: exit.code, interrupted: true };
      if (end === "started") return await this.#untilDecided(own, stop, signal);
      const stoppedAt = own.now().status.StoppedAt;
      return { exit: { ...stop, reason: "container was removed" }, stoppedAt };
    } finally {
      this.#waiting.delete(ID);
    }
  }

  async #untilDecided(own: DownTask, exit: Exit, signal: AbortSignal): Promise<AfterExit> {
    const { clock, hasManager } = this.#parts;
    const before = own.now();
    // An earlier agent has counted the end of a task that is down already.
    let restarts = isDown(before.status)
      ? before.status.Restarts
      : afterRun(before.status, exit, clock.now());
    const pausedMs = exit.endedMs ? Math.max(0, clock.now() - exit.endedMs) : 0;
    let dueMs = clock.monotonic() + pauseMs(before.task, exit, restarts) - pausedMs;
    let hold: string | undefined;
    for (;;) {
      const { task } = own.now();
      const isWanted = policyRestarts(task, exit, restarts);
      if (!isWanted && isSuccess(exit)) return { exit };
      const isOwn = isWanted && isNodesBusiness(task, exit);
      const facts = await own.controller.facts().catch((): TaskFacts => ({}));
      signal.throwIfAborted();
      if ((facts.engineBeganMs ?? 0) > (exit.endedMs ?? Infinity)) {
        exit = { ...exit, byPerson: false };
      }
      const runs = !!facts.container?.PID;
      if (!isOwn && !(runs && holdsStops(task)) && await hasManager()) return { exit };
      if (!runs) {
        const isShort = hold === undefined && isBrief(task, exit, restarts);
        const Message = !isWanted ? DOWN.exited : isShort ? DOWN.restarting : DOWN.waiting;
        this.#report(own, exit, isWanted ? hold : SPENT, {
          Message,
          ...(restarts && { Restarts: restarts }),
          ...(facts.container && { ContainerStatus: facts.container }),
        });
        const leftMs = isWanted ? dueMs - clock.monotonic() : Infinity;
        if (leftMs > 0) {
          await sleep(clock, Math.min(leftMs, LOOK_MS), signal);
          continue;
        }
      }
      const attempt = await this.#start(own, exit, runs, signal);
      if (attempt.kind === "runs") {
        await this.#rejoinMembers(task, signal);
        return { restarts: afterStart(restarts, exit) };
      }
      const failure = { ...exit, reason: attempt.reason };
      if (attempt.kind !== "held" && await hasManager()) {
        return { exit: attempt.kind === "failed" ? failure : exit };
      }
      hold = attempt.reason;
      if (barsStarts(task)) await own.controller.allowStart?.(signal, true)?.catch(() => {});
      if (attempt.kind === "failed") {
        // A failed start gets the back-off of a crash, and uses up no attempt of the policy.
        const now = { Restarts: restarts, Timestamp: timeText(clock.now()) };
        restarts = afterRun(now, { code: exit.code, reason: hold }, clock.now());
        dueMs = clock.monotonic() + pauseMs(task, { code: exit.code }, restarts);
      }
      await sleep(clock, LOOK_MS, signal);
    }
  }

  /** @param runs whether a person has started the container already */
  async #start(own: DownTask, exit: Exit, runs: boolean, signal: AbortSignal): Promise<Attempt> {
    const { hasManager, assignments } = this.#parts;
    const [{ task }, { controller }] = [own.now(), own];
    const obstacle = runs ? undefined : exit.byPerson ? STOPPED : this.#obstacle(task);
    if (obstacle !== undefined && !await hasManager()) return { kind: "held", reason: obstacle };
    const anchor = assignments().get(`anchor/${task.ID}`);
    try {
      if (!runs) await own.untilFree(signal);
      await controller.resume!(signal, anchor?.kind === "anchor" ? anchor.births : {});
      return { kind: "runs" };
    } catch (error) {
      signal.throwIfAborted();
      const isRefusal = error instanceof HeldError || error instanceof InterruptedError;
      const kind = isRefusal ? "refused" : error instanceof TemporaryError ? "held" : "failed";
      // A database writes during a clean stop, which would damage the files of another writer.
      if (runs && kind !== "held") await controller.shutdown(signal, 0);
      return { kind, reason: messageOf(error) };
    }
  }

  /** Why the task must not start unless a manager answers. A lease does the work of an anchor. */
  #obstacle(task: Task): string | undefined {
    const { leases, assignments } = this.#parts;
    const isLeased = leases?.covers(task) ?? false;
    return (isLeased ? undefined : leases?.veto(task)) ??
      reasonNotToStart(task, assignments(), isLeased);
  }

  #report(own: DownTask, exit: Exit, hold: string | undefined, news: Partial<TaskStatus>): void {
    const { task, status: { Err: _, PortStatus: __, StoppedAt: ___, ...status } } = own.now();
    const Err = [isSuccess(exit) ? [] : exitSentence(exit), hold ?? []].flat().join("; ");
    const Timestamp = isDown(status) ? {} : { Timestamp: timeText(this.#parts.clock.now()) };
    if (hold !== undefined) this.#waiting.set(task.ID, { Name: slotName(task), Reason: hold });
    own.report({ ...status, ...Timestamp, ...news, ...(Err && { Err }) });
  }

  /** A started container has new namespaces. A manager would replace the tasks that share them. */
  async #rejoinMembers(owner: Task, signal: AbortSignal): Promise<void> {
    const { tasks, hasManager, stop, logger } = this.#parts;
    const members = tasks().filter(({ task, status }) =>
      isUp(status) && policyRestarts(task, { code: 0, interrupted: true }, undefined) &&
      task.Joins?.some(({ TaskID, Service }) =>
        TaskID === owner.ID && sharesNamespace(task.Spec, Service)
      )
    );
    if (members.length === 0 || await hasManager()) return;
    for (const { task } of members) {
      // The owner serves meanwhile.
      stop(task.ID, signal).catch((error: unknown) => {
        if (!signal.aborted) logger.faults?.note("container-stuck", error);
      });
    }
  }
}
