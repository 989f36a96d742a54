/** Passes the managers' assignments to the node's parts, and stands in while no manager answers. */
import { FleetError } from "../../base/errors.ts";
import { isKnown } from "../../core/dispatcher/status_updates.ts";
import { type NodePast, pastOf, type Stamp } from "../../model/nodes/node_past.ts";
import type { Assignments } from "../../model/calls/session.ts";
import type { TaskStatus } from "../../model/tasks/task.ts";
import { LastAssignments } from "./last_assignments.ts";
import { Resumption } from "./resumption.ts";
import type { NodeLeases } from "./node_leases.ts";
import type { StartOrder } from "./start_order.ts";
import type { StatusReporter } from "./status_reporter.ts";
import type { Worker } from "./worker.ts";
import { takesTraffic } from "../../model/tasks/task_restarts.ts";
import type { AgentOptions } from "./agent_options.ts";

/** The parts of the agent that act on assignments. */
interface Parts {
  readonly worker: Worker;
  readonly reporter: StatusReporter;
  readonly order: StartOrder;
  readonly leases: NodeLeases | undefined;
}

/** The assignments by which the node runs: those of the open session, or else the stored ones. */
export class CurrentAssignments {
  readonly #options: AgentOptions;
  readonly #parts: Parts;
  readonly #last: LastAssignments | undefined;
  /** The node's own tasks whose traffic it has changed since it lost the managers, by id. */
  readonly #serving = new Map<string, boolean>();
  #areFromSession = false;
  /** The stamp of the last assignments. */
  #stamp: Stamp | undefined;
  #resumption: Resumption | undefined;

  constructor(options: AgentOptions, parts: Parts) {
    const { storage, clock, logger } = options;
    this.#options = options;
    this.#parts = parts;
    this.#last = storage && new LastAssignments({ storage, clock, logger });
  }

  /** Whether the open session has brought a complete set of assignments. */
  get areFromSession(): boolean {
    return this.#areFromSession;
  }

  /** Defined from the agent's start until the first assignments arrive, if some were stored. */
  get resumption(): Resumption | undefined {
    return this.#resumption;
  }

  get items(): LastAssignments["items"] {
    return this.#last?.items ?? new Map();
  }

  /** Undefined until a leader has stamped the node's assignments. */
  past(): NodePast | undefined {
    if (!this.#stamp) return undefined;
    const tasks = this.#parts.worker.tasks()
      .map(({ task, status }) => ({ ...task, Status: status }));
    return pastOf(this.#stamp, tasks);
  }

  /** Runs the node by the stored assignments. */
  resume(): void {
    const { worker, leases, order } = this.#parts;
    const last = this.#last?.load();
    this.#stamp = [...last?.values() ?? []].find((item) => item.kind === "stamp");
    this.#resumption = last && new Resumption(last, {
      ...this.#options,
      tasks: () => worker.tasks(),
      veto: (task) => leases?.veto(task),
      running: (signal) => this.#options.executor.runningTaskIds?.(signal),
      order,
      replay: (assignments) => {
        worker.restoreConfigs(assignments);
        this.#handOut(assignments, () => {});
      },
    });
  }

  /**
   * Applies and stores assignments of the open session. `done` runs when the kernel has them.
   * @throws FleetError invalid if they do not follow the last ones
   */
  apply(assignments: Assignments, done: () => void): void {
    if (assignments.kind === "complete") this.#reportMissed(assignments);
    this.#options.data?.apply(assignments);
    if (!this.#parts.worker.apply(assignments)) {
      throw new FleetError("invalid", "an assignment does not follow the last one");
    }
    this.#stamp = stampAfter(this.#stamp, assignments);
    this.#areFromSession = true;
    this.#serving.clear();
    this.#resumption?.end();
    this.#resumption = undefined;
    this.#last?.apply(assignments);
    this.#handOut(assignments, done);
    if (assignments.kind === "complete") this.#options.networks?.setAlone?.(false);
  }

  sessionEnded(): void {
    this.#areFromSession = false;
  }

  /** Called after each session that has failed or did not open. */
  goOnAlone(): void {
    this.#options.networks?.setAlone?.(true);
    for (const { task, status } of this.#parts.worker.tasks()) this.#followOwnTask(task.ID, status);
  }

  statusChanged(taskId: string, status: TaskStatus): void {
    this.#resumption?.refresh();
    if (!this.#areFromSession) this.#followOwnTask(taskId, status);
  }

  async close(): Promise<void> {
    this.#resumption?.end();
    await this.#last?.close();
  }

  /** Passes assignments to all parts but the worker. `done` runs when the kernel has them. */
  #handOut(assignments: Assignments, done: () => void): void {
    this.#options.floating?.apply(assignments);
    this.#options.proxy?.apply(assignments);
    this.#options.networks?.apply(assignments, done);
  }

  /** Without a manager, nobody else tells the node's balancers which of its tasks run. */
  #followOwnTask(id: string, status: TaskStatus): void {
    const item = this.#last?.items.get(`endpoint/${id}`);
    if (this.#resumption || item?.kind !== "endpoint" || item.endpoint.draining) return;
    const serving = takesTraffic(status);
    if (serving === (this.#serving.get(id) ?? item.endpoint.serving)) return;
    this.#serving.set(id, serving);
    const update = [{ ...item, endpoint: { ...item.endpoint, serving } }];
    this.#handOut(
      { kind: "incremental", appliesTo: 0, resultsIn: 0, update, remove: [] },
      () => {},
    );
  }

  /**
   * Reports each status that the managers lack according to their complete set of assignments.
   * Messages of the previous session may have been lost.
   */
  #reportMissed({ update }: Assignments): void {
    for (const item of update) {
      if (item.kind !== "task") continue;
      const status = this.#parts.worker.statusOf(item.id);
      if (status && !isKnown(status, item.task.Status)) this.#parts.reporter.put(item.id, status);
    }
  }
}

/** A complete set without a stamp drops the last one, because its leader may have been restored. */
function stampAfter(before: Stamp | undefined, { kind, update }: Assignments): Stamp | undefined {
  const stamp = update.findLast((item) => item.kind === "stamp");
  return stamp ?? (kind === "complete" ? undefined : before);
}
