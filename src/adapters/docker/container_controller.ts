import { messageOf } from "../../base/errors.ts";
import {
  type Controller,
  type Exit,
  exitSentence,
  type TaskFacts,
  TemporaryError,
} from "../../core/task/controller.ts";
import { startsFirst } from "../../core/task/start_order.ts";
import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { timeMs } from "../../model/meta.ts";
import type { StopGrace, Task } from "../../model/tasks/task.ts";
import { writtenSources } from "../../model/data/task_data.ts";
import { keepsUnhealthy } from "../../model/tasks/task_health.ts";
import { checkComposeWriters } from "./compose_check.ts";
import { exitOf, factsOf } from "./container_facts.ts";
import { checkAddresses, connectMissing, isPruned, PRUNED_MS } from "./connections.ts";
import { ContainerHooks } from "./container_hooks.ts";
import type { ContainerParts } from "./container_parts.ts";
import { createContainer, finishCreating, prepareAgain } from "./container_prepare.ts";
import { removeContainer, stopContainer, stopQuietly } from "./container_stop.ts";
import { unhealthySentence } from "./container_text.ts";
import { ContainerWait } from "./container_wait.ts";
import { endedBy } from "./ending.ts";
import { engineCall } from "./engine.ts";
import { isPortTaken, waitForPorts } from "./host_ports.ts";
import { hasEnded, healthOf, type Inspection } from "./inspection.ts";
import { TaskContainer } from "./task_container.ts";
import { checkBirths, checkOwnPaths } from "./volume_check.ts";
import { addBar, isBarred, liftBar, takesBar } from "./start_bar.ts";
import { barsStarts, holdsStops } from "../../model/containers/engine_stop.ts";

/**
 * Runs one task as one container. Each step first checks what exists already, so that a task
 * continues after the agent's restart. Create and start requests are never cancelled: the engine
 * might still complete them, and the container would then run unnoticed.
 */
export class ContainerController implements Controller {
  readonly #task: Task;
  readonly #parts: ContainerParts;
  readonly #container: TaskContainer;
  readonly #hooks: ContainerHooks;
  readonly #wait: ContainerWait;
  /** Whether this agent has prepared the task, and whether it has started the container since. */
  #start: "unknown" | "due" | "done" = "unknown";
  #isPreparedHeir = false;
  /** When the wait for ports held by other tasks began. */
  #portsSinceMs: number | undefined;
  /** When the wait for a pruned network ends. */
  #networkDueMs: number | undefined;

  constructor(task: Task, parts: ContainerParts) {
    this.#task = task;
    this.#parts = parts;
    this.#container = new TaskContainer(task, parts);
    this.#hooks = new ContainerHooks(this.#container);
    this.#wait = new ContainerWait(this.#container, this.#hooks);
  }

  async prepare(signal: AbortSignal, report?: (sentence: string) => void): Promise<void> {
    this.#start = "due";
    const before = await this.#container.inspect(signal, true);
    // `docker start` can come at any moment, so a stopped container only gets its missing files.
    if (before && (this.#task.Status.StoppedAt || this.#isPreparedHeir)) {
      return void await this.#parts.resumeFiles(this.#task, this.#parts.node(), before);
    }
    if (!before) await createContainer(this.#container, signal, report);
    else if (this.#isKept(before)) await prepareAgain(this.#container, before, signal);
    else await finishCreating(this.#container, before, signal);
    if (this.#task.CreateOnly || this.#task.InheritedStop) await this.#parts.names?.settle();
    this.#isPreparedHeir = !!this.#task.InheritedStop;
  }

  /** Whether the container is from an earlier life of the task, and has yet to start in this one. */
  #isKept(found: Inspection): boolean {
    const { RevivedAt, State, Timestamp } = this.#task.Status;
    if (!RevivedAt || this.#start === "done" || State === "running" || !hasEnded(found)) {
      return false;
    }
    // An earlier agent may have started it since the task's last step.
    return this.#start === "due" || !(timeMs(found.State.StartedAt) >= timeMs(Timestamp));
  }

  async start(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void> {
    const { restoreFiles, node } = this.#parts;
    if (await this.#container.spareVolumes()) await this.prepare(signal);
    const before = this.#container.isFresh ? undefined : await this.#container.mustInspect(signal);
    if (before && this.#isKept(before)) {
      if (this.#start !== "due") await prepareAgain(this.#container, before, signal);
      if (this.#container.isFresh) return await this.start(signal, runs);
      if (before.State.Status !== "created") return await this.#runAgain(signal, runs);
    }
    if (before === undefined || before.State.Status === "created") {
      // Restore the task's files: they are on a tmpfs, so a reboot wipes them while the container
      // survives.
      if (before) await restoreFiles(this.#task, node());
      // A reboot also wipes the rules that close the engine's ports during a safe update.
      if (this.#task.Publishing) await this.#parts.networks(this.#task, signal);
      if (writtenSources(this.#task.Spec).length > 0) await this.#container.stopStrays(signal);
      await this.#container.foldSqliteLogs(signal, this.#container.id);
      await this.#hooks.runOnce("pre_start", signal);
      await this.#launch(before, signal);
    } else if (hasEnded(before)) {
      // The container has already started and ended: `wait` reports how it ended.
      return;
    } else if (this.#task.Status.State === "running") {
      // A node that has lost its stored tasks goes through their steps again.
      this.#hooks.skip("post_start");
    }
    await this.#untilServing(signal, runs);
  }

  async #launch(found: Inspection | undefined, signal: AbortSignal): Promise<void> {
    await checkOwnPaths(this.#task);
    if (found && isBarred(found)) await this.allowStart(signal, true);
    const { aliases, names, untilClosed } = this.#parts;
    await untilClosed?.(this.#task, signal).catch((error: unknown) => {
      throw new TemporaryError(messageOf(error));
    });
    await aliases?.beforeStart(this.#task, this.#container.id!).catch((error: unknown) => {
      throw new TemporaryError(messageOf(error));
    });
    const start = (): Promise<void> => this.#startContainer(signal);
    await (names?.starting(this.#task, start) ?? start());
  }

  async #startContainer(signal: AbortSignal): Promise<void> {
    const { engine, starting } = this.#parts;
    await this.#container.talk(() =>
      starting.run(async () => {
        signal.throwIfAborted();
        this.#container.isFresh = false;
        this.#container.forgetInspection();
        this.#parts.events.expectStart(this.#container.id ?? "");
        try {
          await engineCall(engine, "POST", `/containers/${this.#container.id}/start`);
          this.#start = "done";
          this.#networkDueMs = undefined;
        } catch (error) {
          if (
            isPruned(this.#task, error) &&
            Date.now() < (this.#networkDueMs ??= Date.now() + PRUNED_MS)
          ) {
            throw new TemporaryError(messageOf(error));
          }
          if (!isPortTaken(error)) throw error;
          await waitForPorts(engine, this.#task, {
            error,
            sinceMs: this.#portsSinceMs ??= Date.now(),
          }, signal);
          throw error;
        }
      }, { isUrgent: startsFirst(this.#task) })
    );
  }

  /** Runs the hooks of a start, and waits for the health check if the task needs that. */
  async #untilServing(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void> {
    this.#container.checkedPid = undefined;
    await this.#hooks.runOnce("post_start", signal).catch(async (error: unknown) => {
      if (signal.aborted || error instanceof TemporaryError) throw error;
      this.#hooks.failed.post_start = messageOf(error);
      if (followsCompose(this.#task.ServiceAnnotations?.Labels)) return;
      await stopQuietly(this.#container, this.#hooks);
      throw error;
    });
    let isKnown = false;
    await this.#container.until(signal, (now) => {
      if (!now) throw new Error("container was removed while it started");
      checkAddresses(this.#task, now);
      if (keepsUnhealthy(this.#task.Spec.ContainerSpec)) return true;
      const health = healthOf(now);
      if (health === undefined || health === "none" || health === "healthy") return true;
      if (hasEnded(now)) throw new Error(exitSentence(exitOf(now)));
      if (health === "unhealthy") throw new Error(unhealthySentence(now));
      if (!isKnown) runs?.(factsOf(this.#task, now));
      isKnown = true;
      return false;
    }, () => stopQuietly(this.#container, this.#hooks));
  }

  async resume(signal: AbortSignal, births: Readonly<Record<string, string>>): Promise<void> {
    const container = await this.#container.mustInspect(signal);
    await checkBirths(births);
    await this.#parts.resumeFiles(this.#task, this.#parts.node(), container);
    this.#portsSinceMs = undefined;
    await this.#runAgain(signal, undefined, holdsStops(this.#task));
  }

  /** @param needsVerdict leaves an end that `wait` has not seen to it, because it may be a stop */
  async #runAgain(
    signal: AbortSignal,
    runs?: (facts: TaskFacts) => void,
    needsVerdict = false,
  ): Promise<void> {
    const { engine, networks, node } = this.#parts;
    if (writtenSources(this.#task.Spec).length > 0) await this.#container.stopStrays(signal);
    await this.#container.talk(() =>
      checkComposeWriters(engine, this.#task, node().hostname, signal)
    );
    const { endpoints } = await networks(this.#task, signal);
    const found = await this.#container.mustInspect(signal);
    const { judgedRun, stoppedRun } = this.#container;
    const isKnown = [judgedRun, stoppedRun].includes(found.State.StartedAt);
    if (needsVerdict && hasEnded(found) && !isKnown) return;
    await this.#container.talk(() => connectMissing(engine, this.#task, found, endpoints));
    if (hasEnded(found)) await this.#container.foldSqliteLogs(signal, found.Id);
    this.#hooks.reset();
    // As under Compose, `docker start` runs no hook.
    if (hasEnded(found)) await this.#launch(found, signal);
    else this.#hooks.skip("post_start");
    try {
      await this.#untilServing(signal, runs);
    } catch (error) {
      signal.throwIfAborted();
      // A program that ends during its hooks or health checks has crashed or was stopped: `wait` says which.
      const now = await this.#container.inspect(signal);
      const by = now && hasEnded(now) &&
        await this.#container.talk(() => endedBy(this.#parts, now, signal));
      const isHeld = by && holdsStops(this.#task) &&
        now.State.StartedAt !== this.#container.stoppedRun;
      if (by !== "itself" && !isHeld) throw error;
    }
  }

  async shutdown(signal: AbortSignal, maxGraceMs = Infinity, grace?: StopGrace): Promise<void> {
    await stopContainer(this.#container, this.#hooks, signal, maxGraceMs, grace);
    if (maxGraceMs < Infinity) return;
    await this.#foldLogsEarly(signal);
    await this.#container.spareVolumes().catch(() => {});
    const kept = this.#task.Kept && await this.#container.inspect(signal);
    if (kept) await this.#parts.standInFiles?.(this.#task, this.#parts.node(), kept);
  }

  async allowStart(signal: AbortSignal, isAllowed: boolean): Promise<boolean> {
    if (!isAllowed && !barsStarts(this.#task)) return true;
    const found = await this.#container.inspect(signal);
    if (!found || !hasEnded(found) || !(isAllowed ? isBarred : takesBar)(found)) return true;
    this.#container.isFresh = false;
    try {
      if (isBarred(found) === isAllowed) {
        const change = isAllowed ? liftBar : addBar;
        await this.#container.talk(() => change(this.#parts.engine, found.Id));
      }
    } finally {
      // Neither a bar nor a refused start makes an event.
      this.#container.forgetInspection();
    }
    return isAllowed;
  }

  async wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit> {
    const exit = await this.#wait.wait(signal, runs);
    await this.#foldLogsEarly(signal);
    return exit;
  }

  /** People copy the file of a stopped app. After a failure, the next use of the file tries again. */
  #foldLogsEarly(signal: AbortSignal): Promise<void> {
    return this.#container.foldSqliteLogs(signal).catch(() => {});
  }

  remove(signal: AbortSignal): Promise<void> {
    return removeContainer(this.#container, signal);
  }

  facts(): Promise<TaskFacts> {
    return this.#wait.facts();
  }
}
