import { sleep } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import {
  type Controller,
  type Exit,
  type TaskFacts,
  TemporaryError,
} from "../../core/task/controller.ts";
import { type AssignmentSet, reasonNotToResume, reasonNotToStart } from "../../core/task/resume.ts";
import type { Assignment, Assignments } from "../../model/calls/session.ts";
import { slotName, type Task, type TaskStatus } from "../../model/tasks/task.ts";
import type { Runtime } from "../runtime.ts";
import type { StartOrder } from "./start_order.ts";
import { takesTraffic } from "../../model/tasks/task_restarts.ts";
import { holdsStops } from "../../model/containers/engine_stop.ts";

/** A manager that answers within this time spares the node its stored networks and names. */
const REPLAY_AFTER_MS = 1_000;
/** After a reboot, a manager has this long to say which tasks it has replaced elsewhere. */
const RESUME_AFTER_MS = 10_000;
const GATHER_MS = 100;
/** The pause before a task tries again to resume. It doubles each time. */
const FIRST_RETRY_MS = 2_000;
const LAST_RETRY_MS = 60_000;
const LOOKING = "the node looks for a manager first";

interface Parts extends Runtime {
  readonly tasks: () => readonly { task: Task; status: TaskStatus }[];
  /** Hands a complete set to everything but the worker's tasks. */
  readonly replay: (assignments: Assignments) => void;
  /** Why a lease, or the node's removal, keeps a task from resuming. */
  readonly veto: (task: Task) => string | undefined;
  /** The ids of the tasks whose containers run. */
  readonly running: (signal: AbortSignal) => Promise<string[]> | undefined;
  readonly order: StartOrder;
}

export interface WaitingTask {
  readonly Name: string;
  readonly Reason: string;
}

/** Runs the node by its stored assignments, from the agent's start until a manager answers. */
export class Resumption {
  readonly #parts: Parts;
  readonly #ended = new AbortController();
  /** The tasks whose programs do not run, by id. */
  readonly #waiting = new Map<string, WaitingTask>();
  /** The tasks whose last attempt to resume was refused or has failed. */
  readonly #refused = new Set<string>();
  /** The stored tasks that this agent has neither started nor seen running. */
  readonly #unseen = new Set<string>();
  #stopped: Promise<ReadonlySet<string> | undefined> | undefined;
  readonly #resumeAtMs: number;
  #last: AssignmentSet;
  #cancel: (() => void) | undefined;

  constructor(last: AssignmentSet, parts: Parts) {
    this.#parts = parts;
    this.#last = last;
    this.#resumeAtMs = parts.clock.monotonic() + RESUME_AFTER_MS;
    this.refresh(REPLAY_AFTER_MS);
  }

  get waiting(): ReadonlyMap<string, WaitingTask> {
    return this.#waiting;
  }

  isRefused(taskId: string): boolean {
    return this.#refused.has(taskId);
  }

  /** Leaves the waiting tasks to `Restarts`, which now has the managers' assignments. */
  end(): void {
    this.#cancel?.();
    this.#last = new Map();
    this.#parts.order.renew();
    this.#ended.abort();
  }

  /** Call this when a task has started or ended. */
  refresh(afterMs = GATHER_MS): void {
    if (this.#ended.signal.aborted) return;
    this.#cancel ??= this.#parts.clock.after(afterMs, () => {
      this.#cancel = undefined;
      const update = this.#assignments();
      this.#parts.replay({ kind: "complete", appliesTo: 0, resultsIn: 0, update, remove: [] });
    });
  }

  /** The stored set, in which the node's own tasks get traffic only while they run. */
  #assignments(): Assignment[] {
    const set = new Map(this.#last);
    for (const { task, status } of this.#parts.tasks()) {
      const id = task.ID;
      set.set(`task/${id}`, { kind: "task", id, task });
      const item = set.get(`endpoint/${id}`);
      if (item?.kind !== "endpoint" || item.endpoint.draining) continue;
      const serving = takesTraffic(status) && !this.#waiting.has(id);
      set.set(`endpoint/${id}`, { ...item, endpoint: { ...item.endpoint, serving } });
    }
    return [...set.values()];
  }

  /** Wraps the controller of a stored task. */
  guard(task: Task, inner: Controller): Controller {
    if (!inner.resume) return inner;
    this.#unseen.add(task.ID);
    return {
      prepare: (signal, report) => inner.prepare(signal, report),
      start: async (signal, runs) => {
        this.#unseen.delete(task.ID);
        const reason = this.#ended.signal.aborted ? undefined : reasonNotToStart(task, this.#last);
        this.#note(task, reason);
        if (reason !== undefined) throw new TemporaryError(reason);
        await inner.start(signal, runs);
      },
      resume: (signal, births) => {
        this.#unseen.delete(task.ID);
        return inner.resume!(signal, births);
      },
      wait: (signal, runs) => this.#wait(task, inner, signal, runs),
      shutdown: (signal, maxGraceMs, grace) => inner.shutdown(signal, maxGraceMs, grace),
      remove: (signal) => inner.remove(signal),
      facts: () => inner.facts(),
      allowStart: (signal, isAllowed) => inner.allowStart?.(signal, isAllowed),
    };
  }

  /** Withholds the end of an interrupted task, because an ended task can never run again. */
  async #wait(
    task: Task,
    inner: Controller,
    signal: AbortSignal,
    runs?: (facts: TaskFacts) => void,
  ): Promise<Exit> {
    const isListedDown = this.#unseen.has(task.ID) && (await this.stopped(signal)).has(task.ID);
    const { clock, order } = this.#parts;
    const listedMs = clock.now();
    if (isListedDown) runs?.({ down: { foundMs: listedMs } });
    let hasRun = false;
    const exit = await inner.wait(signal, (facts) => {
      hasRun = true;
      this.#unseen.delete(task.ID);
      this.#note(task, undefined);
      runs?.(facts);
    });
    if (exit.byPerson && holdsStops(task)) return exit;
    if (hasRun || !exit.interrupted) {
      // The end counts as a crash only if the task was not down before it.
      if (isListedDown && !hasRun) runs?.({});
      return exit;
    }
    const foundMs = isListedDown ? listedMs : clock.now();
    const inOrder = async () => {
      await order.until(task, (reason) => {
        this.#note(task, reason);
        runs?.({ down: { foundMs, reason } });
      }, signal);
    };
    this.#note(task, LOOKING);
    if (await this.#isAloneAfter(this.#resumeAtMs - clock.monotonic(), signal)) await inOrder();
    for (let tries = 0, pauseMs = 0; await this.#isAloneAfter(pauseMs, signal); tries++) {
      pauseMs = Math.min(FIRST_RETRY_MS * 2 ** tries, LAST_RETRY_MS);
      const reason = await this.#resume(task, inner, signal);
      this.#note(task, reason);
      if (reason !== undefined) {
        this.#refused.add(task.ID);
        await inner.allowStart?.(signal, true)?.catch(() => {});
        continue;
      }
      this.#refused.delete(task.ID);
      this.#unseen.delete(task.ID);
      runs?.(await inner.facts().catch(() => ({})));
      return await inner.wait(signal, runs);
    }
    await inOrder();
    return exit;
  }

  /**
   * Finds the tasks whose containers have stopped. One list answers for all, so the first report to
   * the managers is true; inspecting hundreds of containers takes many seconds. Tries again at the
   * next call if the engine does not answer.
   */
  async stopped(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { running, tasks, order } = this.#parts;
    this.#stopped ??= running(signal)?.then((ids) => {
      const stopped = new Set(
        tasks().filter(({ status }) => status.State === "running" && !status.StoppedAt).map((
          { task },
        ) => task.ID),
      ).intersection(this.#unseen).difference(new Set(ids));
      if (stopped.size > 0) order.begin();
      return stopped;
    }, () => this.#stopped = undefined);
    return await this.#stopped ?? new Set();
  }

  /** Returns the reason if the task does not run afterwards. */
  async #resume(task: Task, inner: Controller, signal: AbortSignal): Promise<string | undefined> {
    const { veto, logger } = this.#parts;
    const reason = veto(task) ?? reasonNotToResume(task, this.#last);
    if (reason !== undefined) return reason;
    const anchor = this.#last.get(`anchor/${task.ID}`);
    this.#waiting.set(task.ID, { Name: slotName(task), Reason: "it is starting" });
    let failure: string | undefined;
    try {
      await inner.resume!(signal, anchor?.kind === "anchor" ? anchor.births : {});
      failure = veto(task);
    } catch (error) {
      signal.throwIfAborted();
      failure = messageOf(error);
    }
    if (failure !== undefined) await inner.shutdown(signal);
    else logger.log("info", "a task has resumed without a manager", { task: slotName(task) });
    return failure;
  }

  async #isAloneAfter(ms: number, signal: AbortSignal): Promise<boolean> {
    const either = AbortSignal.any([signal, this.#ended.signal]);
    await sleep(this.#parts.clock, Math.max(0, ms), either).catch(() => {});
    signal.throwIfAborted();
    return !this.#ended.signal.aborted;
  }

  #note(task: Task, reason: string | undefined): void {
    if (this.#ended.signal.aborted || this.#waiting.get(task.ID)?.Reason === reason) return;
    this.refresh();
    if (reason === undefined) return void this.#waiting.delete(task.ID);
    const Name = slotName(task);
    this.#waiting.set(task.ID, { Name, Reason: reason });
    if (reason !== LOOKING) this.#parts.logger.log("warn", `${Name} waits: ${reason}`);
  }
}
