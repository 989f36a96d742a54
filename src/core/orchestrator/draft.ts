import { must } from "../../base/assert.ts";
import { timeText } from "../../model/meta.ts";
import type { Service } from "../../model/services/service.ts";
import { compareStates, type TaskState } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { assertTransition } from "../../model/tasks/task_transitions.ts";
import type { Change } from "../../model/view.ts";
import { type Outcome, outcomeOf, type Situation } from "./outcome.ts";

/**
 * The maximum number of tasks that one pass changes. Short passes let the leader send heartbeats in
 * between, even for a service with 50,000 tasks. The last step of a pass may overshoot the limit.
 * The next pass starts immediately.
 */
export const MAX_TOUCHED = 2_000;

/**
 * One service and its tasks as they will be once the changes of this pass are stored. Each step of
 * the pass sees the changes that earlier steps planned. Every object ends up in at most one change.
 */
export class Draft {
  readonly situation: Situation;
  readonly #serviceId: string;
  /** Tasks that differ from the store. */
  readonly #planned = new Map<string, Task>();
  /**
   * Ids of changed tasks in the order of their first change, so that related changes are stored
   * together.
   */
  readonly #touched = new Set<string>();
  #service: Service | undefined;
  #serviceChanged = false;
  #wakeAtMs = Infinity;

  constructor(situation: Situation, serviceId: string) {
    this.situation = situation;
    this.#service = situation.view.get("service", serviceId);
    this.#serviceId = serviceId;
  }

  get nowMs(): number {
    return this.situation.nowMs;
  }

  get service(): Service {
    return must(this.#service, "service of a draft");
  }

  /**
   * Whether this pass has reached its limit of changes. The remaining work is left to the next
   * pass.
   */
  get isFull(): boolean {
    return this.#touched.size >= MAX_TOUCHED;
  }

  tasks(): Iterable<Task> {
    const stored = this.situation.view.tasksOfService(this.#serviceId);
    return this.#planned.size === 0 ? stored : this.#withPlanned(stored);
  }

  *#withPlanned(stored: Iterable<Task>): Iterable<Task> {
    for (const task of stored) yield this.#planned.get(task.ID) ?? task;
    for (const task of this.#planned.values()) if (!this.isStored(task)) yield task;
  }

  #stored(id: string): Task | undefined {
    return this.situation.view.get("task", id);
  }

  /** The task, including the changes that this pass has planned so far. */
  current(task: Task): Task {
    return this.#planned.get(task.ID) ?? this.#stored(task.ID) ?? task;
  }

  isStored(task: Task): boolean {
    return this.#stored(task.ID) !== undefined;
  }

  create(task: Task): Task {
    assertTransition("orchestrator", undefined, task);
    this.#planned.set(task.ID, task);
    this.#touched.add(task.ID);
    return task;
  }

  /**
   * Advances a task's desired state, which never moves backwards. Stopping a task that has not been
   * stored yet simply drops it.
   */
  raise(task: Task, desired: TaskState): Task {
    const current = must(
      this.#planned.get(task.ID) ?? this.#stored(task.ID),
      `task ${task.ID} in the draft`,
    );
    if (compareStates(current.DesiredState, desired) >= 0) return current;
    if (!this.isStored(task) && compareStates(desired, "complete") > 0) {
      this.#planned.delete(task.ID);
      this.#touched.delete(task.ID);
      return { ...current, DesiredState: desired };
    }
    const next: Task = { ...current, DesiredState: desired, UpdatedAt: timeText(this.nowMs) };
    const stored = this.#stored(task.ID);
    if (stored) assertTransition("orchestrator", stored, next);
    this.#planned.set(task.ID, next);
    this.#touched.add(task.ID);
    return next;
  }

  /** Changes fields of a stored task other than its states. */
  amend(task: Task): Task {
    assertTransition("orchestrator", this.current(task), task);
    this.#planned.set(task.ID, task);
    this.#touched.add(task.ID);
    return task;
  }

  /**
   * Drops all task changes that this pass has planned. Used when a rollout is paused or rolled
   * back, so that the next pass plans the tasks from the service's new state.
   */
  startOver(): void {
    this.#planned.clear();
    this.#touched.clear();
  }

  changeService(service: Service): void {
    this.#service = service;
    this.#serviceChanged = true;
  }

  /** Marks the service as updating. From now on, failures of the new spec count. */
  beginUpdate(): void {
    this.changeService({
      ...this.service,
      UpdateStatus: {
        State: "updating",
        StartedAt: timeText(this.nowMs),
        Message: "update in progress",
      },
    });
  }

  wakeAt(ms: number): void {
    this.#wakeAtMs = Math.min(this.#wakeAtMs, ms);
  }

  /**
   * Returns the changes. The service comes first, so that its status is never stored later than the
   * tasks that it describes.
   */
  outcome(): Outcome {
    if (this.isFull) this.wakeAt(this.nowMs);
    const changes: Change[] = [];
    if (this.#serviceChanged) {
      changes.push({ op: "update", table: "service", object: this.service });
    }
    for (const id of this.#touched) {
      const object = must(this.#planned.get(id), `task ${id} in the draft`);
      changes.push({ op: this.isStored(object) ? "update" : "create", table: "task", object });
    }
    return outcomeOf(changes, this.#wakeAtMs);
  }
}
