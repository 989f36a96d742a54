/** Waits for the end of a task's container, and finds out what has ended it. */
import { pause } from "../../base/abortable.ts";
import type { Exit, TaskFacts } from "../../core/task/controller.ts";
import { restartsAlways } from "../../core/task/stopped.ts";
import { timeMs } from "../../model/meta.ts";
import { keepsUnhealthy } from "../../model/tasks/task_health.ts";
import { exitOf, KILLED, reportedFacts } from "./container_facts.ts";
import type { ContainerHooks } from "./container_hooks.ts";
import { stopQuietly } from "./container_stop.ts";
import { unhealthySentence } from "./container_text.ts";
import { passesEarly } from "./early_check.ts";
import { endedBy } from "./ending.ts";
import { hasEnded, healthOf, type Inspection } from "./inspection.ts";
import { hasRefusedStart } from "./start_bar.ts";
import type { TaskContainer } from "./task_container.ts";
import { holdsStops } from "../../model/containers/engine_stop.ts";
import { lostNetworks, regainNetworks } from "./lost_networks.ts";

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
  /** The `StartedAt` of the run that has passed an early health check. */
  #passedRun: string | undefined;

  constructor(container: TaskContainer, hooks: ContainerHooks) {
    this.#container = container;
    this.#hooks = hooks;
  }

  /**
   * Resolves when the container has ended. Under Swarm's rules, it keeps waiting if the container is
   * started again at once (`docker restart`).
   */
  async wait(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<Exit> {
    for (;;) {
      const { restarts, ...exit } = await this.#end(signal, runs);
      if (restarts && !holdsStops(this.#container.task) && await this.#runsAgain(signal)) continue;
      if (!exit.interrupted) return exit;
      // The task must not end while a replacement runs, because its successor can start anywhere.
      await this.#container.stopStrays(signal);
      return this.#container.parts.strays.hadStray(this.#container.task.ID, exit.endedMs)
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
    let checks = new AbortController();
    using _ = { [Symbol.dispose]: () => checks.abort() };
    await this.#container.until(signal, async (found) => {
      let now = found;
      if (now && lostNetworks(this.#container.task, now).length > 0) {
        sick = await regainNetworks(this.#container, signal);
        // The engine can have chosen other ports.
        this.#container.forgetInspection();
        now = await this.#container.inspect(signal);
        told = undefined;
      }
      last = now;
      if (!now || hasEnded(now)) return true;
      const isUnchecked = now.State.Pid !== (this.#container.checkedPid ??= now.State.Pid);
      if (isUnchecked && holdsStops(this.#container.task)) return true;
      const facts = this.#factsOf(now);
      const news = `${now.State.StartedAt} ${now.State.Status} ${facts.health?.state}`;
      if (news !== told) {
        runs?.(facts);
        checks.abort();
        checks = new AbortController();
        if (facts.health?.state === "starting") this.#maybeCheckEarly(now, checks.signal, runs);
      }
      told = news;
      sick ??= this.#fatalHealth(now);
      if (sick === undefined) return false;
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
    // A person has started it again before the agent saw its end, and that start needs its checks.
    if (!hasEnded(last)) return { code: 0, interrupted: true, byPerson: true, endedMs: Date.now() };
    const ended = last;
    const policy = { restartsAlways: restartsAlways(this.#container.task) };
    const by = ended.State.Status === "created"
      ? "itself"
      : await this.#container.talk(() => endedBy(this.#container.parts, ended, signal, policy));
    this.#container.judgedRun = ended.State.StartedAt;
    const byPerson = (by === "restart" || by === "kill") &&
      ended.State.StartedAt !== this.#container.stoppedRun;
    return {
      ...exitOf(ended),
      ...(byPerson ? { byPerson } : {}),
      ...(by === "itself" ? {} : { interrupted: true }),
      ...(by === "restart" ? { restarts: true } : {}),
    };
  }

  /** Why the container must stop because of its health check; undefined if it may run on. */
  #fatalHealth(container: Inspection): string | undefined {
    if (keepsUnhealthy(this.#container.task.Spec.ContainerSpec)) return undefined;
    return healthOf(container) === "unhealthy" ? unhealthySentence(container) : undefined;
  }

  /** Reports the container as healthy if its check passes before the engine has run it. */
  #maybeCheckEarly(
    container: Inspection,
    signal: AbortSignal,
    runs?: (facts: TaskFacts) => void,
  ): void {
    const { task, parts: { engine } } = this.#container;
    if (!task.ChecksEarly) return;
    void passesEarly(engine, container, signal).then((hasPassed) => {
      if (!hasPassed) return;
      this.#passedRun = container.State.StartedAt;
      runs?.(this.#factsOf(container));
    });
  }

  async facts(): Promise<TaskFacts> {
    const signal = AbortSignal.timeout(FACTS_TIMEOUT_MS);
    const container = await this.#container.inspect(signal);
    if (!container) return {};
    const facts = this.#factsOf(container);
    if (!hasEnded(container)) return facts;
    const { task, parts: { engineStart, strays } } = this.#container;
    const { StartedAt, FinishedAt, Status } = container.State;
    const engineBeganMs = await engineStart.timeMs(signal);
    return {
      ...facts,
      startedMs: Status === "created" ? 0 : timeMs(StartedAt),
      engineBeganMs,
      ...(hasRefusedStart(container) && { isStartAsked: true }),
      isReplaced: strays.hadStray(task.ID, timeMs(FinishedAt)),
    };
  }

  #factsOf(container: Inspection): TaskFacts {
    const facts = reportedFacts(this.#container.task, container, this.#hooks);
    const { health, ...healthy } = facts;
    const hasPassed = !!this.#passedRun && this.#passedRun === container.State.StartedAt;
    return health?.state === "starting" && hasPassed ? healthy : facts;
  }
}
