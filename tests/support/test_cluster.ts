import { assert } from "@/src/base/assert.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "@/src/core/control/methods.ts";
import { perform } from "@/src/core/control/perform.ts";
import { applyStatusUpdates } from "@/src/core/dispatcher/status_updates.ts";
import { concernsEnforcer, enforce } from "@/src/core/orchestrator/enforcer.ts";
import { orchestrate } from "@/src/core/orchestrator/orchestrate.ts";
import type { Outcome } from "@/src/core/orchestrator/outcome.ts";
import { reap } from "@/src/core/orchestrator/reaper.ts";
import { keepTasks } from "@/src/core/orchestrator/returned.ts";
import { Scheduler } from "@/src/core/scheduler/scheduler.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { type Controller, exitSentence } from "@/src/core/task/controller.ts";
import { step } from "@/src/core/task/step.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import { compareStates } from "@/src/model/tasks/task_state.ts";
import type { Task, TaskStatus } from "@/src/model/tasks/task.ts";
import type { Change } from "@/src/model/view.ts";
import { decodeChanges, encodeChanges } from "./codec.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { nextOwnMoveStep } from "@/src/features/volumes/moves/core/own_moves.ts";
import { homeReconciler } from "@/src/features/stacks/placement/homes.leader.ts";

export const EPOCH_MS = Date.UTC(2026, 0, 1);
/**
 * Upper bound on the rounds needed to settle. Reaching it means that two control loops keep undoing
 * each other's changes.
 */
const MAX_ROUNDS = 500;
/** Maximum number of changes per transaction, as in the real control loop. */
const MAX_CHANGES = 200;

/**
 * Runs the leader's control loops with a real store, virtual time and simulated agents. Every
 * change goes through a transaction, and is encoded as it would be in the raft log.
 */
export class TestCluster {
  readonly store = new MemoryStore(FEATURES);
  readonly scheduler = new Scheduler();
  nowMs = EPOCH_MS;
  #nextId = 1;
  #wakeAtMs = Infinity;
  readonly #enforce = new Set<string>();

  constructor() {
    this.changeLeader();
    this.store.onApply((changes) => {
      this.scheduler.apply(changes);
      for (const { table, object, previous } of changes) {
        if (table === "volume") {
          for (const { NodeID } of object.Places) this.#enforce.add(NodeID);
        }
        if (table !== "node") continue;
        if (concernsEnforcer(object, previous)) {
          this.#enforce.add(object.ID);
        }
      }
    });
  }

  /** Simulates a change of leader. The new leader only knows what is in the store. */
  changeLeader(): void {
    this.scheduler.resync(this.store);
    for (const { ID } of this.store.all("node")) this.#enforce.add(ID);
  }

  newId(prefix = "t"): string {
    return `${prefix}${String(this.#nextId++).padStart(4, "0")}`;
  }

  write(change: (tx: Transaction) => void): void {
    const tx = new Transaction(this.store, this.nowMs);
    change(tx);
    const changes = tx.changes();
    if (changes.length === 0) return;
    this.store.apply(this.store.index + 1, decodeChanges(encodeChanges(changes)));
  }

  commit(changes: readonly Change[]): void {
    for (let i = 0; i < changes.length; i += MAX_CHANGES) {
      this.write((tx) => {
        for (const change of changes.slice(i, i + MAX_CHANGES)) tx.perform(change);
      });
    }
  }

  addNode(id: string, more: Partial<Node> = {}): void {
    this.write((tx) =>
      tx.create("node", {
        ID: id,
        Spec: { Labels: {}, Role: "worker", Availability: "active" },
        Description: {
          Hostname: id,
          Platform: { OS: "linux", Architecture: "x86_64" },
          Resources: { NanoCPUs: 4e9, MemoryBytes: 4 * 1024 ** 3 },
        },
        Status: { State: "ready", Addr: "10.1.0.1" },
        Role: "worker",
        ...more,
      })
    );
  }

  updateNode(id: string, change: (node: Node) => Node): void {
    this.write((tx) => {
      const node = tx.get("node", id);
      if (node) tx.update("node", change(node));
    });
  }

  setNodeState(id: string, state: Node["Status"]["State"]): void {
    this.write((tx) => {
      for (const change of state === "ready" ? keepTasks(tx, id) : []) tx.perform(change);
      const node = tx.get("node", id);
      if (node) tx.update("node", { ...node, Status: { ...node.Status, State: state } });
    });
  }

  /** Runs a control method in one transaction, as the leader does. */
  perform<M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
    newId = () => this.newId("r"),
  ): ControlResult<M> {
    let result: ControlResult<M> | undefined;
    this.write((tx) => {
      const { nowMs } = this;
      const randomBytes = (n: number) => new Uint8Array(n);
      const context = { tx, nowMs, newId, randomBytes, managers: [], roots: undefined as never };
      result = perform(context, method, args);
    });
    return result!;
  }

  addService(spec: Service["Spec"], id = spec.Name!): void {
    this.perform("service.create", { spec }, () => id);
  }

  /** Changes a service's spec as the control API does. */
  updateService(id: string, change: (spec: Service["Spec"]) => Service["Spec"]): void {
    const service = this.store.get("service", id);
    if (!service) return;
    const { Version, Spec } = service;
    this.perform("service.update", { id, version: Version.Index, spec: change(Spec) });
  }

  /**
   * Rolls a service back, as if a user had requested it. Does nothing if the service has no
   * previous spec.
   */
  rollBack(id: string): void {
    const service = this.store.get("service", id);
    if (!service?.PreviousSpec) return;
    const { Version, Spec } = service;
    this.perform("service.update", {
      id,
      version: Version.Index,
      spec: Spec,
      rollback: "previous",
    });
  }

  service(id: string): Service {
    const service = this.store.get("service", id);
    assert(service, `no service ${id}`);
    return service;
  }

  tasks(serviceId?: string): Task[] {
    const tasks = serviceId === undefined
      ? this.store.all("task")
      : this.store.tasksOfService(serviceId);
    return [...tasks].sort((a, b) => a.ID < b.ID ? -1 : 1);
  }

  /**
   * Runs the constraint enforcer, orchestrator, scheduler and reaper once each. Returns true if any
   * of them changed the store.
   */
  look(): boolean {
    this.#wakeAtMs = Infinity;
    let changed = false;
    const situation = { view: this.store, nowMs: this.nowMs, newId: () => this.newId() };
    const take = ({ changes, wakeAtMs }: Outcome) => {
      this.#wakeAtMs = Math.min(this.#wakeAtMs, wakeAtMs ?? Infinity);
      if (changes.length === 0) return;
      changed = true;
      this.commit(changes);
    };
    for (const id of [...this.#enforce].sort()) {
      this.#enforce.delete(id);
      const outcome = enforce(situation, id);
      if (outcome.wakeAtMs !== undefined) this.#enforce.add(id);
      take(outcome);
    }
    for (const name of homeReconciler.allKeys(this.store)) {
      const { changes } = homeReconciler.reconcile(this.store, name, this.nowMs);
      take({ changes: [...changes] });
    }
    for (const { ID } of [...this.store.all("stack")]) {
      const step = nextOwnMoveStep(situation, ID);
      take({ ...step, changes: [...step.changes] });
    }
    const services = new Set([...this.store.all("service")].map(({ ID }) => ID));
    for (const task of this.store.all("task")) if (task.ServiceID) services.add(task.ServiceID);
    for (const id of [...services].sort()) take(orchestrate(situation, id));
    take(this.scheduler.schedule(this.store, this.nowMs));
    for (const id of [...services].sort()) take(reap(situation, id));
    return changed;
  }

  /** Repeats `look` until nothing changes. The agents do not run. */
  settle(): void {
    for (let round = 0; this.look(); round++) {
      assert(round < MAX_ROUNDS, "the control loops do not come to rest");
    }
  }

  /** Runs the control loops and the agents until nothing changes any more. No time passes. */
  async settleWithAgents(outcome: (task: Task) => Work = () => "runs"): Promise<void> {
    for (let round = 0;; round++) {
      assert(round < MAX_ROUNDS, "control loops and agents do not come to rest");
      this.settle();
      let moved = false;
      for (const task of this.tasks()) if (await this.agentStep(task.ID, outcome)) moved = true;
      if (!moved) return;
    }
  }

  /**
   * Returns the milliseconds until the earliest wake-up that a control loop has requested, or
   * Infinity if no wake-up is pending.
   */
  untilWakeMs(): number {
    return this.#wakeAtMs - this.nowMs;
  }

  /**
   * Advances the time by `ms`. Calls `work` at the beginning, at each wake-up that a control loop
   * requests, and at the end.
   */
  async advance(
    ms: number,
    work: () => Promise<void> | void = () => this.settleWithAgents(),
  ): Promise<void> {
    const end = this.nowMs + ms;
    await work();
    for (let round = 0; this.#wakeAtMs <= end; round++) {
      assert(round < MAX_ROUNDS * 10, "the cores wake without end");
      this.nowMs = Math.max(this.nowMs, this.#wakeAtMs);
      await work();
    }
    this.nowMs = end;
    await work();
  }

  /** Applies a status that a node's agent reports for a task. */
  report(taskId: string, status: Omit<TaskStatus, "Timestamp">): void {
    const task = this.store.get("task", taskId);
    if (!task?.NodeID) return;
    this.commit(
      applyStatusUpdates(this.store, task.NodeID, [{
        taskId,
        status: { ...status, Timestamp: timeText(this.nowMs) },
      }], this.nowMs),
    );
  }

  /** Lets an agent do one step of one task; returns false when there was nothing to do. */
  async agentStep(taskId: string, outcome: (task: Task) => Work = () => "runs"): Promise<boolean> {
    const task = this.store.get("task", taskId);
    if (!task?.NodeID || this.store.get("node", task.NodeID)?.Status.State === "down") return false;
    const { State } = task.Status;
    if (compareStates(State, "assigned") < 0) return false;
    const work = outcome(task);
    const lasts = work === "stays" || State === "running" && work !== "completes";
    if (lasts && compareStates(task.DesiredState, "shutdown") < 0) return false;
    const { signal } = new AbortController();
    const next = await step(task, task.Status, program(work), { now: () => this.nowMs, signal });
    if (next) this.report(task.ID, next);
    return next !== undefined;
  }
}

/**
 * The behaviour of a task's program; `stays` means that the task makes no progress until it is shut
 * down.
 */
export type Work = "runs" | "rejected" | "fails" | "completes" | "stays";

/** A fake program for a task. Each of its steps completes immediately. */
function program(work: Work): Controller {
  const done = () => Promise.resolve();
  return {
    prepare: () => work === "rejected" ? Promise.reject(new Error("No such image")) : done(),
    start: () => work === "fails" ? Promise.reject(new Error(exitSentence({ code: 1 }))) : done(),
    wait: () => Promise.resolve({ code: 0 }),
    shutdown: done,
    remove: done,
    facts: () => Promise.resolve({}),
  };
}
