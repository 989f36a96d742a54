import { sleep } from "../../base/clock.ts";
import { NS_PER_MS, parseDuration } from "../../base/duration.ts";
import { messageOf } from "../../base/errors.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { withoutLength } from "../../model/networks/network.ts";
import { DATA_MOVES, type Task, type TaskStatus } from "../../model/tasks/task.ts";
import { ownLabel } from "../../model/labels/own_labels.ts";
import type { Runtime } from "../runtime.ts";

/**
 * Observes a container's connections; `src/adapters/host` and `src/adapters/network` implement it.
 */
export interface ConnectionCounter {
  /**
   * Counts the open connections from clients to a container. `pid` is the container's first
   * process. Returns 0 if that process is gone.
   */
  inbound(pid: number): Promise<number>;
  /** Whether conntrack still has entries of TCP connections to these addresses. */
  remembered(addresses: readonly string[], signal: AbortSignal): Promise<boolean>;
}

export interface DrainingOptions extends Runtime {
  readonly connections: ConnectionCounter;
  /** Whether a task of the service gets new connections, on any node. */
  readonly isServed: (serviceId: string) => boolean;
}

/**
 * The service label that limits how long a stopping task may take to finish its connections. Its
 * value is a duration; `0s` turns draining off.
 */
export const DRAIN_LABEL = "fleet.drain";
const DEFAULT_DRAIN_MS = 10_000;
/** Maximum duration that the `fleet.drain` label can set. */
const MAX_DRAIN_MS = 10 * 60_000;
/**
 * How long to wait for the managers' confirmation that no node sends new connections to the task.
 * This is long enough to elect a new leader, and to mark an unresponsive node as down.
 */
const OUT_TIMEOUT_MS = 20_000;
const LOOK_EVERY_MS = 100;
/**
 * How long to wait for conntrack to drop the entries of a task's closed connections. That normally
 * takes about a second. If entries remain when the container is removed, the engine deletes them.
 * In doing so, it may break a client's new connection to another task (see `nftables/memory.ts`).
 */
const FORGOTTEN_TIMEOUT_MS = 2_000;
const FORGOTTEN_LOOK_EVERY_MS = 300;
/**
 * Maximum number of stored drain confirmations; at this limit, all are dropped. A confirmation is
 * the managers' message that no node sends new connections to a task any more. The agent stores
 * confirmations because they may arrive before the order to stop the task, and are needed again if
 * a failed stop is retried.
 */
const MAX_KEPT = 1_000;

/**
 * Delays stopping a task until no node sends it new connections, its open connections have
 * finished, and conntrack has dropped their entries. Each of these waits has a timeout.
 */
export class Draining {
  readonly #options: DrainingOptions;
  readonly #out = new Set<string>();
  readonly #waiting = new Map<string, () => void>();

  constructor(options: DrainingOptions) {
    this.#options = options;
  }

  /** Records the managers' confirmation that no node sends new connections to the task. */
  drained(taskId: string): void {
    if (this.#out.size >= MAX_KEPT) this.#out.clear();
    this.#out.add(taskId);
    this.#waiting.get(taskId)?.();
  }

  /** Drops the confirmation from an earlier life of the task. */
  forget(taskId: string): void {
    this.#out.delete(taskId);
  }

  /**
   * Resolves when the task may be stopped.
   * @throws the signal's reason
   */
  async wait(task: Task, status: TaskStatus, signal: AbortSignal): Promise<void> {
    const limitMs = drainMs(task);
    // Skip draining while the task's volume is being moved, backed up or restored: no other task
    // can take over, so draining would only lengthen the outage.
    const isForData = task.Status.Err === DATA_MOVES || task.Renew === "data";
    if (!isBalanced(task) || limitMs === 0 || isForData) return;
    const { clock, logger, isServed } = this.#options;
    const { Labels } = task.ServiceAnnotations ?? {};
    const pid = status.ContainerStatus?.PID;
    // The same holds for a service's last task, which Compose would stop at once.
    const isAsCompose = followsCompose(Labels) && ownLabel(Labels, DRAIN_LABEL) === undefined;
    if (isAsCompose && !isServed(task.ServiceID!)) {
      // A removal has no order, so a database must outlast the connections of its app.
      if (pid && task.DesiredState === "remove") await this.#untilDone(task, pid, limitMs, signal);
      return;
    }
    const begun = clock.monotonic();
    if (!await this.#untilOut(task.ID, signal)) {
      logger.log(
        "info",
        "not all nodes confirmed in time that they send nothing more to the task",
        {
          task: task.ID,
        },
      );
    }
    if (!pid) return;
    if (!await this.#untilDone(task, pid, limitMs, signal)) return;
    await this.#untilForgotten(task, signal);
    logger.log("debug", "the task is drained", { task: task.ID, ms: clock.monotonic() - begun });
  }

  /**
   * Waits until the task has no open connections. Returns false if the connections cannot be
   * counted, or if some are still open after `limitMs`.
   */
  async #untilDone(
    task: Task,
    pid: number,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, logger, connections } = this.#options;
    const end = clock.monotonic() + limitMs;
    for (let open = 1; open > 0;) {
      try {
        open = await connections.inbound(pid);
      } catch (error) {
        logger.log("debug", "connections cannot be counted", { error: messageOf(error) });
        return false;
      }
      signal.throwIfAborted();
      if (open === 0) break;
      if (clock.monotonic() >= end) {
        logger.log("info", "the task is stopped with connections open: its time to drain is over", {
          task: task.ID,
          open,
          drain: `${limitMs / 1000}s`,
        });
        return false;
      }
      await sleep(clock, LOOK_EVERY_MS, signal);
    }
    return true;
  }

  async #untilForgotten(task: Task, signal: AbortSignal): Promise<void> {
    const { clock, logger, connections } = this.#options;
    const addresses = (task.NetworksAttachments ?? []).flatMap(({ Addresses }) =>
      (Addresses ?? []).map(withoutLength)
    );
    const end = clock.monotonic() + FORGOTTEN_TIMEOUT_MS;
    try {
      while (await connections.remembered(addresses, signal)) {
        if (clock.monotonic() >= end) return;
        await sleep(clock, FORGOTTEN_LOOK_EVERY_MS, signal);
      }
    } catch (error) {
      signal.throwIfAborted();
      logger.log("debug", "the kernel's conntrack entries cannot be read", {
        error: messageOf(error),
      });
    }
  }

  /**
   * Waits until no node sends new connections to the task. Returns false if the managers do not
   * confirm this in time.
   */
  async #untilOut(taskId: string, signal: AbortSignal): Promise<boolean> {
    if (this.#out.has(taskId)) return true;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    this.#waiting.set(taskId, () => resolve(true));
    const cancel = this.#options.clock.after(OUT_TIMEOUT_MS, () => resolve(false));
    const abort = () => resolve(false);
    signal.addEventListener("abort", abort, { once: true });
    try {
      return await promise;
    } finally {
      cancel();
      signal.removeEventListener("abort", abort);
      this.#waiting.delete(taskId);
      signal.throwIfAborted();
    }
  }
}

/** Whether the task can get traffic through a virtual address or a published port. */
function isBalanced(task: Task): boolean {
  // On these networks, the connections in a task's namespace are the host's or another service's.
  return task.ServiceID !== undefined &&
    (task.NetworksAttachments ?? []).some(({ Name }) => Name !== "host" && Name !== "none");
}

function drainMs({ ServiceAnnotations }: Task): number {
  const label = ownLabel(ServiceAnnotations?.Labels, DRAIN_LABEL);
  if (label === undefined) return DEFAULT_DRAIN_MS;
  try {
    return Math.min(Math.max(0, parseDuration(label) / NS_PER_MS), MAX_DRAIN_MS);
  } catch {
    return DEFAULT_DRAIN_MS;
  }
}
