/** Waits for the end of a task's container, and finds out what has ended it. */
import { pause } from "../../base/abortable.ts";
import type { Exit, TaskFacts } from "../../core/task/controller.ts";
import { timeMs } from "../../model/meta.ts";
import { keepsUnhealthy } from "../../model/task_health.ts";
import { exitOf, KILLED, reportedFacts } from "./container_facts.ts";
import type { ContainerHooks } from "./container_hooks.ts";
import { stopQuietly } from "./container_stop.ts";
import { unhealthySentence } from "./container_text.ts";
import { endedBy, engineBegan } from "./ending.ts";
import { hasEnded, healthOf } from "./inspection.ts";
import type { Inspection } from "./inspection.ts";
import type { TaskContainer } from "./task_container.ts";

const FACTS_TIMEOUT_MS = 10_000;
/**
 * How many times a stopped container is inspected to see whether it is running again, as it would
 * be after `docker restart`.
 */
const RESTART_LOOKS = 8;
const RESTART_LOOK_MS = 250;
const REPLACED = "another program, such as Watchtower or Portainer, replaced the container, " +
  "and fleet stopped the replacement";

export class ContainerWait {
  readonly #container: TaskContainer;
  readonly #hooks: ContainerHooks;
  /** Whether a signal through the engine has ended the last run. */
  #wasSignalled = false;

  constructor(container: TaskContainer, hooks: ContainerHooks) {
    this.#container = container;
    this.#hooks = hooks;
  }

  /**
   * Resolves when the container has ended. Keeps waiting if the container is started again at once
   * (`docker restart`).
   */
  async wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit> {
    for (;;) {
      const { restarts, ...exit } = await this.#end(signal, runs);
      if (restarts && await this.#runsAgain(signal)) continue;
      if (!exit.interrupted) return exit;
      // The task must not end while a replacement runs, because its successor can start anywhere.
      await this.#container.stopStrays(signal);
      return this.#container.parts.strays.hadStray(this.#container.task.ID)
        ? { ...exit, reason: REPLACED, final: true }
        : exit;
    }
  }

  async #runsAgain(signal: AbortSignal): Promise<boolean> {
    for (let looks = RESTART_LOOKS; looks > 0; looks--) {
      await pause(RESTART_LOOK_MS, signal);
      signal.throwIfAborted();
      this.#container.forgetInspection();
      const now = await this.#container.inspect(signal);
      if (!now) return false;
      if (!hasEnded(now)) return true;
    }
    return false;
  }

  /**
   * Waits until the container has ended. Sets `restarts` in the result if the stop may be part of a
   * `docker restart`.
   */
  async #end(
    signal: AbortSignal,
    runs?: (facts: TaskFacts) => void,
  ): Promise<Exit & { readonly restarts?: true }> {
    let last: Inspection | undefined;
    let told: string | undefined;
    let sick: string | undefined;
    await this.#container.until(signal, async (now) => {
      last = now;
      if (!now || hasEnded(now)) return true;
      const facts = this.#factsOf(now);
      const news = `${now.State.StartedAt} ${facts.health?.state}`;
      if (news !== told) runs?.(facts);
      told = news;
      if (
        keepsUnhealthy(this.#container.task.Spec.ContainerSpec) || healthOf(now) !== "unhealthy"
      ) return false;
      sick = unhealthySentence(now);
      await stopQuietly(this.#container, this.#hooks);
      last = await this.#container.inspect(signal);
      return true;
    });
    if (sick !== undefined) {
      return { code: last?.State.ExitCode ?? KILLED, reason: sick, unhealthy: true };
    }
    if (!last) {
      return { code: KILLED, reason: "container was removed", interrupted: true, final: true };
    }
    const ended = last;
    const by = ended.State.Status === "created"
      ? "itself"
      : await this.#container.talk(() => endedBy(this.#container.parts.engine, ended, signal));
    this.#wasSignalled = by === "restart" || by === "kill";
    return {
      ...exitOf(ended),
      ...(this.#wasSignalled ? { byPerson: true } : {}),
      ...(by === "itself" ? {} : { interrupted: true }),
      ...(by === "restart" ? { restarts: true } : {}),
    };
  }

  async facts(): Promise<TaskFacts> {
    const signal = AbortSignal.timeout(FACTS_TIMEOUT_MS);
    const container = await this.#container.inspect(signal);
    if (!container) return {};
    const facts = this.#factsOf(container);
    if (!this.#wasSignalled || !hasEnded(container)) return facts;
    // Engine 20.10 still answers while it stops the containers for its own shutdown.
    const beganMs =
      await engineBegan(this.#container.parts.engine, signal).catch(() => undefined) ?? 0;
    return beganMs >= timeMs(container.State.FinishedAt)
      ? { ...facts, isEngineNewer: true }
      : facts;
  }

  #factsOf(container: Inspection): TaskFacts {
    return reportedFacts(this.#container.task, container, this.#hooks);
  }
}
