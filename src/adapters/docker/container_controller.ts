import { pause } from "../../base/abortable.ts";
import { anonymousVolumes, spareFromPrune } from "./anonymous_volumes.ts";
import { checkBindSource, withBindTexts } from "./bind_texts.ts";
import { exitSentence, TemporaryError } from "../../core/task/controller.ts";
import type { Controller, Exit, TaskFacts } from "../../core/task/controller.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { taskName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import { connect, connectMissing, reconnect } from "./connections.ts";
import { exitOf, factsOf, KILLED, reportedFacts } from "./container_facts.ts";
import type { FailedHooks } from "./container_facts.ts";
import { containerRequest } from "./container_request.ts";
import {
  engineCall,
  EngineError,
  engineGet,
  engineJson,
  takesAllNetworks,
  tolerateGone,
} from "./engine.ts";
import { freeName } from "./taken_name.ts";
import { withShares } from "./joined_containers.ts";
import { endedBy, engineBegan } from "./ending.ts";
import { isPortTaken, waitForPorts } from "./host_ports.ts";
import { sharesOf } from "../../model/sharing.ts";
import { settingsOf } from "../../model/container_settings.ts";
import { hookLimitMs, runHooks } from "./hooks.ts";
import { hasEnded, healthOf } from "./inspection.ts";
import { engineSentence, unhealthySentence } from "./container_text.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { endPreStart, runPreStart } from "./pre_start.ts";
import { inPlace } from "./relabel.ts";
import type { Limited } from "./limiter.ts";
import { checkComposeWriters } from "./compose_check.ts";
import { checkBirths, checkVolumes } from "./volume_check.ts";
import type { WantedMount } from "./volume_check.ts";
import { writtenSources } from "../../model/task_data.ts";
import { keepsUnhealthy } from "../../model/task_health.ts";
import { labelledContainers } from "./strays.ts";
import { timeMs } from "../../model/meta.ts";
import { followsCompose } from "../../model/compose_labels.ts";
import type { ContainerParts } from "./container_parts.ts";
import type { Mount } from "../../model/container_spec.ts";

const DEFAULT_GRACE_MS = 10_000;
/**
 * The timeout of a stop request is the container's grace period plus this margin. After a timeout,
 * the shutdown is retried.
 */
const STOP_MARGIN_MS = 30_000;
const FACTS_TIMEOUT_MS = 10_000;
/**
 * How many times a stopped container is inspected to see whether it is running again, as it would
 * be after `docker restart`.
 */
const RESTART_LOOKS = 8;
const RESTART_LOOK_MS = 250;
const REPLACED = "another program, such as Watchtower or Portainer, replaced the container, " +
  "and fleet stopped the replacement";

/**
 * Runs one task as one container. Each step first checks what exists already, so that a task
 * continues after the agent's restart. Create and start requests are never cancelled: the engine
 * might still complete them, and the container would then run unnoticed.
 */
export class ContainerController implements Controller {
  readonly #task: Task;
  readonly #parts: ContainerParts;
  #id: string | undefined;
  /**
   * True if the container was just created and not yet started; `start` can then skip inspecting
   * it.
   */
  #fresh = false;
  /** Whether this agent has prepared the task, and whether it has started the container since. */
  #start: "unknown" | "due" | "done" = "unknown";
  #failedHooks: FailedHooks = {};
  /** A step that is tried again does not repeat its hooks. */
  readonly #hooksDone = new Set<"pre_start" | "post_start" | "pre_stop">();
  /** Whether a signal through the engine has ended the last run. */
  #wasSignalled = false;
  /** When the wait for ports held by other tasks began. */
  #portsSinceMs: number | undefined;
  /**
   * The cached inspection result. `at` is the value of `events.count` at the time of the
   * inspection. The result is stale once the count changes.
   */
  #look: { readonly at: number; readonly found: Inspection } | undefined;

  constructor(task: Task, parts: ContainerParts) {
    this.#task = task;
    this.#parts = parts;
    // Only the id tells the task's container from a replacement with the same name and labels.
    this.#own(task.Status.ContainerStatus?.ContainerID || undefined);
  }

  #own(id: string | undefined): void {
    this.#id = id;
    this.#parts.strays.claim(this.#task.ID, id);
  }

  /** Stops the copies that other programs have made of the service's containers. */
  #stopStrays(signal: AbortSignal, isUrgent = false): Promise<void> {
    const service = this.#task.ServiceAnnotations?.Name ?? "";
    return this.#parts.strays.stop({ service, isUrgent }, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw new TemporaryError(messageOf(error));
    });
  }

  async prepare(signal: AbortSignal, report?: (sentence: string) => void): Promise<void> {
    this.#start = "due";
    const before = await this.#inspect(signal, true);
    if (before && this.#isKept(before)) return await this.#prepareAgain(before, signal);
    if (before) return await this.#finishMaking(before, signal);
    const { images, engine, creating, logLimit } = this.#parts;
    if (this.#task.Status.RevivedAt) await this.#talk(() => freeName(engine, this.#task, signal));
    const spec = this.#task.Spec.ContainerSpec;
    const settings = settingsOf(spec);
    const wanted = spec?.Image ?? "";
    const image = await this.#talk(() =>
      images.ensure(wanted, spec?.PullOptions?.RegistryAuth, signal, report, settings)
    );
    await this.#talk(async () => await this.#parts.nodeNetworks?.ensure(this.#task, signal));
    const networks = await this.#parts.networks(this.#task, signal);
    const node = this.#parts.node();
    const files = await this.#parts.prepareFiles(this.#task, node);
    const several = await this.#talk(() => takesAllNetworks(engine));
    const plain = containerRequest(this.#task, node, files, networks, several);
    const own = await this.#talk(async () => await logLimit?.add(plain, image) ?? plain);
    const body = await this.#talk(() => withShares(engine, this.#task, own, signal));
    const name = encodeURIComponent(taskName(this.#task));
    const { Mounts = [] } = body["HostConfig"] as { Mounts?: readonly WantedMount[] };
    await this.#talk(() => checkComposeWriters(engine, this.#task, node.hostname, signal));
    await this.#talk(() => checkVolumes(engine, this.#task, Mounts, node.hostname, signal));
    await this.#talk(() =>
      creating(async () => {
        if (anonymousVolumes(this.#task).length > 0) await inPlace(engine);
        signal.throwIfAborted();
        try {
          const platform = settings.platform ? `&platform=${settings.platform}` : "";
          const path = `/containers/create?name=${name}${platform}`;
          const Image = await images.familiarName(wanted, image, signal);
          const request = { body: { ...await withBindTexts(body, this.#task, !several), Image } };
          this.#own((await engineJson<{ Id: string }>(engine, "POST", path, request)).Id);
          this.#fresh = true;
        } catch (error) {
          if (!(error instanceof EngineError && error.status === 409)) throw error;
          // The name is in use. Either this task's container was created before a crash, or an
          // unrelated container has the same name.
          const found = await this.#inspect(signal);
          if (!found) throw error;
          return await connectMissing(engine, found, networks.endpoints.slice(1));
        }
        if (!several) await connect(engine, this.#id!, networks.endpoints.slice(1));
      })
    );
  }

  /** Completes a container that an earlier agent has created. */
  async #finishMaking(found: Inspection, signal: AbortSignal): Promise<void> {
    if (found.State.Status !== "created") return;
    const { endpoints } = await this.#parts.networks(this.#task, signal);
    await this.#talk(() => connectMissing(this.#parts.engine, found, endpoints.slice(1)));
  }

  /** Gives a kept container the networks, the files and the checks of a new one. */
  async #prepareAgain(found: Inspection, signal: AbortSignal): Promise<void> {
    const [{ engine, nodeNetworks }, task, node] = [this.#parts, this.#task, this.#parts.node()];
    await this.#talk(async () => await nodeNetworks?.ensure(task, signal));
    const networks = await this.#parts.networks(task, signal);
    const files = await this.#parts.prepareFiles(task, node, found);
    const body = containerRequest(task, node, files, networks);
    const { Mounts } = body["HostConfig"] as { Mounts: readonly Mount[] };
    await this.#talk(() => checkComposeWriters(engine, task, node.hostname, signal));
    await this.#talk(() =>
      checkVolumes(engine, task, Mounts as readonly WantedMount[], node.hostname, signal)
    );
    for (const mount of Mounts) await checkBindSource(mount);
    // The engine lets a member of another container's network join one, and then never starts it.
    if (sharesOf(task.Spec.ContainerSpec).some(({ key }) => key === "network_mode")) return;
    await this.#talk(() => reconnect(engine, found, networks.endpoints, signal));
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
    if (await this.#spareVolumes()) await this.prepare(signal);
    const before = this.#fresh ? undefined : await this.#mustInspect(signal);
    if (before && this.#isKept(before)) {
      if (this.#start !== "due") await this.#prepareAgain(before, signal);
      if (before.State.Status !== "created") return await this.#runAgain(signal, runs);
    }
    if (before === undefined || before.State.Status === "created") {
      // Restore the task's files: they are on a tmpfs, so a reboot wipes them while the container
      // survives.
      if (before) await restoreFiles(this.#task, node());
      if (writtenSources(this.#task.Spec).length > 0) await this.#stopStrays(signal);
      if (!this.#hooksDone.has("pre_start")) {
        await this.#talk(() => runPreStart(this.#parts, this.#task, this.#id ?? "", signal));
        this.#hooksDone.add("pre_start");
      }
      await this.#launch(signal);
    } else if (hasEnded(before)) {
      // The container has already started and ended: `wait` reports how it ended.
      return;
    } else if (this.#task.Status.State === "running") {
      // A node that has lost its stored tasks goes through their steps again.
      this.#hooksDone.add("post_start");
    }
    await this.#untilServing(signal, runs);
  }

  async #launch(signal: AbortSignal): Promise<void> {
    const { engine, starting } = this.#parts;
    await this.#talk(() =>
      starting(async () => {
        signal.throwIfAborted();
        this.#fresh = false;
        this.#look = undefined;
        this.#parts.events.expectStart(this.#id ?? "");
        try {
          await engineCall(engine, "POST", `/containers/${this.#id}/start`);
          this.#start = "done";
        } catch (error) {
          if (!isPortTaken(error)) throw error;
          await waitForPorts(engine, this.#task, {
            error,
            sinceMs: this.#portsSinceMs ??= Date.now(),
          }, signal);
          throw error;
        }
      })
    );
  }

  /** Runs the hooks of a start, and waits for the health check if the task needs that. */
  async #untilServing(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void> {
    await this.#runHooks("post_start", signal).catch(async (error: unknown) => {
      if (signal.aborted || error instanceof TemporaryError) throw error;
      this.#failedHooks.post_start = messageOf(error);
      if (followsCompose(this.#task.ServiceAnnotations?.Labels)) return;
      await this.#stopQuietly();
      throw error;
    });
    let isKnown = false;
    await this.#until(signal, (now) => {
      if (!now) throw new Error("container was removed while it started");
      if (this.#keepsUnhealthy) return true;
      const health = healthOf(now);
      if (health === undefined || health === "none" || health === "healthy") return true;
      if (hasEnded(now)) throw new Error(exitSentence(exitOf(now)));
      if (health === "unhealthy") throw new Error(unhealthySentence(now));
      if (!isKnown) runs?.(factsOf(now));
      isKnown = true;
      return false;
    }, () => this.#stopQuietly());
  }

  async resume(signal: AbortSignal, births: Readonly<Record<string, string>>): Promise<void> {
    const container = await this.#mustInspect(signal);
    await checkBirths(births);
    await this.#parts.resumeFiles(this.#task, this.#parts.node(), container);
    this.#portsSinceMs = undefined;
    await this.#runAgain(signal);
  }

  async #runAgain(signal: AbortSignal, runs?: (facts: TaskFacts) => void): Promise<void> {
    const { engine, networks, node } = this.#parts;
    if (writtenSources(this.#task.Spec).length > 0) await this.#stopStrays(signal);
    await this.#talk(() => checkComposeWriters(engine, this.#task, node().hostname, signal));
    await networks(this.#task, signal);
    this.#hooksDone.clear();
    this.#failedHooks = {};
    await this.#launch(signal);
    try {
      await this.#untilServing(signal, runs);
    } catch (error) {
      signal.throwIfAborted();
      // A program that ends during its hooks or health checks has crashed again: `wait` says how.
      const now = await this.#inspect(signal);
      const by = now && hasEnded(now) && await this.#talk(() => endedBy(engine, now, signal));
      if (by !== "itself") throw error;
    }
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
      await this.#stopStrays(signal);
      return this.#parts.strays.hadStray(this.#task.ID)
        ? { ...exit, reason: REPLACED, final: true }
        : exit;
    }
  }

  async #runsAgain(signal: AbortSignal): Promise<boolean> {
    for (let looks = RESTART_LOOKS; looks > 0; looks--) {
      await pause(RESTART_LOOK_MS, signal);
      signal.throwIfAborted();
      this.#look = undefined;
      const now = await this.#inspect(signal);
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
    await this.#until(signal, async (now) => {
      last = now;
      if (!now || hasEnded(now)) return true;
      const facts = this.#factsOf(now);
      const news = `${now.State.StartedAt} ${facts.health?.state}`;
      if (news !== told) runs?.(facts);
      told = news;
      if (this.#keepsUnhealthy || healthOf(now) !== "unhealthy") return false;
      sick = unhealthySentence(now);
      await this.#stopQuietly();
      last = await this.#inspect(signal);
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
      : await this.#talk(() => endedBy(this.#parts.engine, ended, signal));
    this.#wasSignalled = by === "restart" || by === "kill";
    return {
      ...exitOf(ended),
      ...(this.#wasSignalled ? { byPerson: true } : {}),
      ...(by === "itself" ? {} : { interrupted: true }),
      ...(by === "restart" ? { restarts: true } : {}),
    };
  }

  async shutdown(signal: AbortSignal, maxGraceMs = Infinity): Promise<void> {
    await this.#stop(signal, maxGraceMs);
    if (maxGraceMs < Infinity) return;
    await this.#spareVolumes().catch(() => {});
    const kept = this.#task.Kept && await this.#inspect(signal);
    if (kept) await this.#parts.standInFiles?.(this.#task, this.#parts.node(), kept);
  }

  /** Returns true if the task's container may be gone afterwards; see {@link spareFromPrune}. */
  async #spareVolumes(): Promise<boolean> {
    if (anonymousVolumes(this.#task).length === 0) return false;
    await this.#talk(() =>
      spareFromPrune(this.#parts, this.#task, (id) => {
        if (id === this.#id) [this.#id, this.#look, this.#fresh] = [undefined, undefined, false];
      })
    );
    return this.#id === undefined;
  }

  async #stop(signal: AbortSignal, maxGraceMs = Infinity): Promise<void> {
    const stepMs = Math.min(this.#graceMs(), maxGraceMs);
    await this.#talk(() => endPreStart(this.#parts.engine, this.#task, stepMs, signal));
    const container = await this.#inspect(signal);
    if (!container && this.#id !== undefined) await this.#stopStrays(signal, maxGraceMs < Infinity);
    if (!container || !(container.State.Running || container.State.Restarting)) return;
    // A deadline protects data that fails over to another node, so it leaves no time for hooks.
    if (maxGraceMs === Infinity) {
      await this.#runHooks("pre_stop", signal).catch((error: unknown) => {
        signal.throwIfAborted();
        this.#failedHooks.pre_stop = messageOf(error);
        this.#parts.logger?.faults?.note("hook-failed", taskName(this.#task));
        this.#parts.logger?.log("warn", "stopping a task whose hook failed", {
          task: taskName(this.#task),
          error: messageOf(error),
        });
      });
    }
    const grace = Math.min(this.#graceMs(), Math.floor(maxGraceMs / 1000) * 1000);
    const path = `/containers/${container.Id}/stop?t=${Math.ceil(grace / 1000)}`;
    // A stop with a long grace period bypasses the concurrency limit. It may take minutes or hours,
    // and must not block the stops of other tasks. A stop with a deadline must not wait for them.
    const isDirect = grace > DEFAULT_GRACE_MS || maxGraceMs < Infinity;
    const limited: Limited = isDirect ? (run) => run() : this.#parts.stopping;
    await this.#talk(() =>
      limited(async () => {
        signal.throwIfAborted();
        this.#look = undefined;
        const bounded = AbortSignal.any([signal, AbortSignal.timeout(grace + STOP_MARGIN_MS)]);
        await tolerateGone(engineCall(this.#parts.engine, "POST", path, { signal: bounded }));
      })
    );
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.#talk(() => endPreStart(this.#parts.engine, this.#task, 0, signal));
    const container = await this.#inspect(signal);
    if (container) {
      const path = `/containers/${container.Id}?force=true&v=true`;
      await this.#talk(() =>
        this.#parts.stopping(async () => {
          signal.throwIfAborted();
          this.#look = undefined;
          await this.#parts.savedLogs?.save(container);
          await tolerateGone(engineCall(this.#parts.engine, "DELETE", path, { signal }));
        })
      );
    }
    this.#parts.strays.release(this.#task.ID);
    await this.#spareVolumes().catch(() => {});
    await this.#parts.removeFiles(this.#task.ID);
    if (!this.#task.NetworksAttachments?.some(({ OnNode }) => OnNode)) return;
    await this.#talk(async () => await this.#parts.nodeNetworks?.release(this.#task.ID, signal));
  }

  async facts(): Promise<TaskFacts> {
    const signal = AbortSignal.timeout(FACTS_TIMEOUT_MS);
    const container = await this.#inspect(signal);
    if (!container) return {};
    const facts = this.#factsOf(container);
    if (!this.#wasSignalled || !hasEnded(container)) return facts;
    // Engine 20.10 still answers while it stops the containers for its own shutdown.
    const beganMs = await engineBegan(this.#parts.engine, signal).catch(() => undefined) ?? 0;
    return beganMs >= timeMs(container.State.FinishedAt)
      ? { ...facts, isEngineNewer: true }
      : facts;
  }

  get #keepsUnhealthy(): boolean {
    return keepsUnhealthy(this.#task.Spec.ContainerSpec);
  }

  #factsOf(container: Inspection): TaskFacts {
    return reportedFacts(this.#task, container, this.#failedHooks);
  }

  async #runHooks(moment: "post_start" | "pre_stop", signal: AbortSignal): Promise<void> {
    if (this.#hooksDone.has(moment)) return;
    const hooks = { task: this.#task, container: this.#id ?? "", moment };
    await this.#talk(() => runHooks(this.#parts.engine, hooks, signal));
    this.#hooksDone.add(moment);
  }

  #graceMs(): number {
    const grace = this.#task.Spec.ContainerSpec?.StopGracePeriod;
    return grace === undefined ? DEFAULT_GRACE_MS : grace / NS_PER_MS;
  }

  async #stopQuietly(): Promise<void> {
    const limitMs = hookLimitMs(this.#task, "pre_stop") + this.#graceMs() + STOP_MARGIN_MS;
    await this.#stop(AbortSignal.timeout(limitMs)).catch(() => {});
  }

  /** Inspects the container now and after each of its events, until `done` returns true. */
  async #until(
    signal: AbortSignal,
    done: (now: Inspection | undefined) => boolean | Promise<boolean>,
    onFailure?: () => Promise<void>,
  ): Promise<void> {
    let wake: () => void = () => {};
    let rung = true;
    // Events identify the container by id. After an agent restart, the id must be looked up first.
    if (!this.#id) await this.#inspect(signal);
    const unwatch = this.#parts.events.watch(this.#id ?? "", () => {
      rung = true;
      wake();
    });
    const abort = () => wake();
    signal.addEventListener("abort", abort, { once: true });
    try {
      for (;;) {
        signal.throwIfAborted();
        if (!rung) await new Promise<void>((resolve) => wake = resolve);
        signal.throwIfAborted();
        rung = false;
        if (await done(await this.#inspect(signal))) return;
      }
    } catch (error) {
      if (!signal.aborted && !(error instanceof TemporaryError)) await onFailure?.();
      throw error;
    } finally {
      unwatch();
      signal.removeEventListener("abort", abort);
    }
  }

  async #mustInspect(signal: AbortSignal): Promise<Inspection> {
    const container = await this.#inspect(signal);
    if (!container) throw new Error("container was removed before it started");
    return container;
  }

  /**
   * Inspects the task's container, by id if the id is known and otherwise by name. Returns
   * undefined if the container does not exist.
   */
  async #inspect(signal: AbortSignal, making = false): Promise<Inspection | undefined> {
    const { engine, events } = this.#parts;
    if (this.#look?.at === events.count) return this.#look.found;
    const at = events.count;
    const key = this.#id ?? encodeURIComponent(taskName(this.#task));
    try {
      const found = await this.#talk(() =>
        engineGet<Inspection>(engine, `/containers/${key}/json`, signal)
      );
      if (found.Config.Labels?.[LABEL.taskId] !== this.#task.ID) return undefined;
      this.#own(found.Id);
      this.#look = { at, found };
      return found;
    } catch (error) {
      if (!(error instanceof EngineError && error.status === 404)) throw error;
      return this.#id === undefined && !making ? await this.#findRenamed(signal) : undefined;
    }
  }

  /** Finds the container by its label, in case a user has renamed it. */
  async #findRenamed(signal: AbortSignal): Promise<Inspection | undefined> {
    const wish = { label: [`${LABEL.taskId}=${this.#task.ID}`], all: true };
    const all = await this.#talk(() => labelledContainers(this.#parts.engine, wish, signal));
    // Copies are newer than the task's container.
    const found = all.at(-1);
    if (!found) return undefined;
    this.#own(found.Id);
    return await this.#inspect(signal);
  }

  /**
   * Runs an engine call. If the engine is unreachable, throws a {@link TemporaryError}, so that the
   * step is retried instead of failing the task.
   */
  async #talk<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (error instanceof FleetError && error.kind === "unavailable") {
        throw new TemporaryError(error.message);
      }
      if (error instanceof EngineError) {
        error.message = engineSentence(this.#task.Spec.ContainerSpec ?? {}, error.message);
      }
      throw error;
    }
  }
}
