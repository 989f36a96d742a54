/** Gives the containers of tasks the names that Docker Compose would give them. */
import { abortable, pause } from "../../base/abortable.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import type { Hides } from "../../core/network/names/hiding_names.ts";
import { renames } from "../../core/task/renames.ts";
import type { NamedContainer } from "../../core/task/renames.ts";
import { PLACEHOLDER_LABEL, PROJECT_LABEL } from "../../model/compose_labels.ts";
import { composeName } from "../../model/container_name.ts";
import type { RenamedContainer } from "../../model/container_name.ts";
import type { Task } from "../../model/task.ts";
import { engineCall, tolerateGone } from "./engine.ts";
import type { EngineApi } from "./engine.ts";
import { followEvents } from "./event_stream.ts";
import type { EngineEvent } from "./event_stream.ts";
import type { ListedContainer } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { labelledContainers, nameOf } from "./strays.ts";

/** The least pause between two passes, so that one pass covers a burst of events. */
const GAP_MS = 50;
const RETRY_MS = 30_000;
const CALL_TIMEOUT_MS = 20_000;
/** A task waits no longer for its name, because another container may hang in the engine. */
const WAIT_MS = 5_000;
const PLACEHOLDER_IMAGE = "use-fleet-compose";

const limit = (): AbortSignal => AbortSignal.timeout(CALL_TIMEOUT_MS);

export class ContainerNames {
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  readonly #nodeId: string;
  readonly #hides: () => Hides | undefined;
  /** By task id, until the task is removed. */
  readonly #claims = new Map<string, { readonly id: string | undefined; readonly name: string }>();
  readonly #starting = new Set<string>();
  /** The names that the engine has refused, until an event frees them or the next retry. */
  readonly #refused = new Set<string>();
  readonly #passes = new Semaphore(1);
  #listed = new Map<string, ListedContainer>();
  #isStale = true;
  #mayHavePlaceholders = true;
  #rung = Promise.withResolvers<void>();

  /** `hides` returns undefined while the node does not know its networks. No name changes then. */
  constructor(engine: EngineApi, logger: Logger, nodeId: string, hides: () => Hides | undefined) {
    this.#engine = engine;
    this.#logger = logger;
    this.#nodeId = nodeId;
    this.#hides = hides;
  }

  /** Records a task's container. */
  claim(task: Task, id: string | undefined): void {
    const name = composeName(task);
    if (name === undefined || (id && this.#claims.get(task.ID)?.id === id)) return;
    this.#claims.set(task.ID, { id, name });
    if (id) this.#listAgain();
  }

  release(taskId: string): void {
    this.#claims.delete(taskId);
  }

  /** Call this when the names on the node's networks change. */
  wake(): void {
    this.#rung.resolve();
  }

  #listAgain(): void {
    this.#isStale = true;
    this.wake();
  }

  renamed(): RenamedContainer[] {
    return [...this.#claims.values()].flatMap(({ id = "" }) => {
      const found = this.#listed.get(id);
      const taskName = found?.Labels?.[LABEL.taskName];
      return taskName && taskName !== nameOf(found) ? [{ id, taskName, name: nameOf(found) }] : [];
    });
  }

  /** Names the container before `start`, because log drivers and proxies read the name only then. */
  async starting(task: Task, start: () => Promise<void>): Promise<void> {
    const hasClaim = this.#claims.has(task.ID);
    this.#starting.add(task.ID);
    this.#isStale ||= hasClaim;
    try {
      // Any new neighbour can need a name that a running container hides.
      await this.settle();
      await start();
    } finally {
      this.#starting.delete(task.ID);
      if (hasClaim) this.#listAgain();
    }
  }

  /** Waits for the renames that are due. Never throws. */
  async settle(): Promise<void> {
    if (this.#claims.size === 0) return;
    await abortable(this.#pass(), AbortSignal.timeout(WAIT_MS)).catch(() => {});
  }

  /** Follows the engine's events until `signal` is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const onGap = (): void => {
      this.#refused.clear();
      this.#listAgain();
    };
    const onEvent = ({ Actor }: EngineEvent): void => {
      const { name = "", oldName = name, ...labels } = Actor?.Attributes ?? {};
      const isOwn = labels[LABEL.owner] === this.#nodeId && PROJECT_LABEL in labels;
      if (this.#refused.delete(oldName.replace(/^\//, "")) || isOwn) this.#listAgain();
    };
    const filters = { type: ["container"], event: ["start", "die", "destroy", "rename"] };
    const following = followEvents(this.#engine, filters, { onEvent, onGap }, signal)
      .finally(() => this.wake());
    const retries = setInterval(() => {
      if (this.#isStale || this.#mayHavePlaceholders || this.#refused.size > 0) onGap();
    }, RETRY_MS);
    for (await this.#rung.promise; !signal.aborted; await this.#rung.promise) {
      this.#rung = Promise.withResolvers();
      const beganMs = performance.now();
      await abortable(this.#pass(), signal).catch(() => {});
      // A node with many containers spends at most half of its time here.
      await pause(Math.min(WAIT_MS, Math.max(GAP_MS, performance.now() - beganMs)), signal);
    }
    clearInterval(retries);
    await following;
  }

  #pass(): Promise<void> {
    return this.#passes.run(async () => {
      if (this.#mayHavePlaceholders && this.#hides()) {
        await this.#removePlaceholders().catch((error: unknown) => this.#note(error));
      }
      if (this.#claims.size === 0) return;
      // A start can end while the engine lists the container as stopped.
      const starting = new Set(this.#starting);
      if (this.#isStale) {
        this.#isStale = false;
        this.#listed = new Map((await this.#list(PROJECT_LABEL)).map((one) => [one.Id, one]));
      }
      const hides = this.#hides();
      if (!hides) return;
      const all = [...this.#listed.values()].flatMap((one) => this.#named(one, starting, hides));
      for (const { id, to } of renames(all)) await this.#rename(id, to);
    }).catch((error: unknown) => {
      this.#isStale = true;
      this.#note(error);
    });
  }

  #named(found: ListedContainer, starting: ReadonlySet<string>, hides: Hides): NamedContainer[] {
    const { Id: id, State = "", Labels } = found;
    const { [LABEL.taskId]: taskId = "", [LABEL.taskName]: taskName = "" } = Labels ?? {};
    const claim = this.#claims.get(taskId);
    // The task has yet to find its container.
    if (claim && claim.id === undefined) return [];
    const wanted = claim?.id === id ? claim.name : undefined;
    const runs = ["running", "paused", "restarting"].includes(State) ||
      (wanted !== undefined && starting.has(taskId));
    return [{
      ...{ id, name: nameOf(found), wanted, runs, service: Labels?.[LABEL.serviceName] ?? "" },
      fallback: wanted ? taskName : `${taskName}-${id.slice(0, 12)}`,
      hides: runs && wanted !== undefined && hides(taskId, wanted),
    }];
  }

  async #rename(id: string, to: string): Promise<void> {
    if (this.#refused.has(to)) return;
    // Added first, because the event that frees the name can overtake the refusal.
    this.#refused.add(to);
    try {
      const path = `/containers/${id}/rename?name=${encodeURIComponent(to)}`;
      await tolerateGone(engineCall(this.#engine, "POST", path, { signal: limit() }));
      this.#refused.delete(to);
      this.#listed.set(id, { ...this.#listed.get(id)!, Names: [`/${to}`] });
    } catch (error) {
      this.#note(error);
    }
  }

  /** Release 0.4.0 held the names with empty containers. */
  async #removePlaceholders(): Promise<void> {
    const remove = (path: string): Promise<unknown> =>
      tolerateGone(engineCall(this.#engine, "DELETE", path, { signal: limit() }));
    const found = await this.#list(PLACEHOLDER_LABEL);
    for (const { Id, Labels } of found) {
      if (!Labels?.[LABEL.taskId]) await remove(`/containers/${Id}`);
    }
    this.#mayHavePlaceholders = false;
    if (found.length > 0) await remove(`/images/${PLACEHOLDER_IMAGE}`);
  }

  #list(key: string): Promise<ListedContainer[]> {
    const label = [`${LABEL.owner}=${this.#nodeId}`, key];
    return labelledContainers(this.#engine, { label, all: true }, limit());
  }

  #note(error: unknown): void {
    this.#logger.log("debug", "a container lacks Compose's name", { error: messageOf(error) });
  }
}
