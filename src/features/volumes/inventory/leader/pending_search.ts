/**
 * Asks the nodes whether they have the data of pending tasks. The scheduler waits for these
 * answers, so that it can place each task on the node with its data.
 */
import { sleep } from "@/src/base/clock.ts";
import { nodesToAsk } from "@/src/core/data/location/nodes_to_ask.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { noteFailure, type VolumeWork } from "../../jobs/volume_work.leader.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { fetchReport } from "./fetch_report.ts";

/** Maximum number of nodes that are polled concurrently. */
export const MAX_ASKED = 16;
/** How often a node is asked for a pending task, before the task is placed without its answer. */
const MAX_ATTEMPTS = 3;
const RETRY_MS = 1_000;
/**
 * An attempt asks this often without a pause while the answers are outdated. A failover changes its
 * volume several times within a moment, and the app waits meanwhile.
 */
const MAX_OUTDATED = 2;

export class PendingSearch {
  readonly #work: VolumeWork;
  /** The pending tasks that have mounts. */
  readonly #pendingIds = new Set<string>();
  /**
   * The state of the search for the data of pending tasks. `repeat` means that one runs, and that
   * another must follow it.
   */
  #search: "idle" | "running" | "repeat" = "idle";

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  add(task: Task): void {
    this.#pendingIds.add(task.ID);
  }

  delete(task: Task): void {
    this.#pendingIds.delete(task.ID);
  }

  get hasTasks(): boolean {
    return this.#pendingIds.size > 0;
  }

  /** Asks the nodes for the data of pending tasks. The scheduler places these tasks afterwards. */
  maybeSearch(signal: AbortSignal): void {
    if (this.#search !== "idle") {
      this.#search = "repeat";
      return;
    }
    const { options } = this.#work;
    const { store } = options;
    const questions = this.tasks()
      .map((task) => ({ task, nodeIds: nodesToAsk(store, task) }))
      .filter(({ nodeIds }) => nodeIds.length > 0);
    if (questions.length === 0 || signal.aborted) return;
    this.#search = "running";
    const nodeIds = [...new Set(questions.flatMap(({ nodeIds }) => nodeIds))].sort();
    const searched = { taskIds: questions.map(({ task }) => task.ID).sort(), index: store.index };
    // `volume.looked` notes in the tasks that their nodes were asked, so that they can be placed.
    this.#askWithRetries(nodeIds, signal)
      .then(() => options.perform("volume.looked", searched))
      .catch((error: unknown) => noteFailure(options, "a look was not stored", error))
      .finally(() => {
        const mustRepeat = this.#search === "repeat";
        this.#search = "idle";
        if (mustRepeat) this.maybeSearch(signal);
      });
  }

  async #askWithRetries(nodeIds: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#work.options;
    await runPool(nodeIds, { limit: MAX_ASKED }, async (nodeId) => {
      for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
        if (store.get("node", nodeId)?.Status.State !== "ready") break;
        const isCurrent = await this.#ask(nodeId, signal).catch(() => false);
        if (isCurrent) break;
        await sleep(clock, attempt * RETRY_MS, signal);
      }
    });
  }

  /** Stores the node's answer. Returns false if each answer was outdated on arrival. */
  async #ask(nodeId: string, signal: AbortSignal): Promise<boolean> {
    for (let asked = 0; asked < MAX_OUTDATED; asked++) {
      if (await fetchReport(this.#work.options, nodeId, () => this.tasks(), signal)) return true;
    }
    return false;
  }

  tasks(): Task[] {
    return [...this.#pendingIds].flatMap((id) => this.#work.options.store.get("task", id) ?? []);
  }
}
