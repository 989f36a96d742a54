/** Gives the containers of tasks the names that Docker Compose would give them. */
import { abortable, pause } from "../../base/abortable.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import type { Hides } from "../../core/network/names/engine_names.ts";
import { type NamedContainer, renames } from "../../core/task/renames.ts";
import { PROJECT_LABEL } from "../../model/stacks/compose_labels.ts";
import { composeName, type RenamedContainer } from "../../model/containers/container_name.ts";
import type { Task } from "../../model/tasks/task.ts";
import { listAmong, listContainers } from "./container_lists.ts";
import { type EngineApi, engineCall, tolerateGone } from "./engine.ts";
import { type EngineEvent, followEvents } from "./event_stream.ts";
import type { ListedContainer } from "./inspection.ts";
import { LABEL } from "./labels.ts";
import { nameOf, withOwnLabels } from "./strays.ts";

/** The least pause between two passes, so that one pass covers a burst of events. */
const GAP_MS = 50;
const RETRY_MS = 30_000;
const CALL_TIMEOUT_MS = 20_000;
/** A task waits no longer for its name, because another container may hang in the engine. */
const WAIT_MS = 5_000;

const CHANGES = ["create", "start", "die", "destroy", "rename"];

const limit = (): AbortSignal => AbortSignal.timeout(CALL_TIMEOUT_MS);

export class ContainerNames {
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  readonly #nodeId: string;
  readonly #hides: () => Hides | undefined;
  /** By task id, until the task is removed. */
  readonly #claims = new Map<string, { readonly id: string | undefined; readonly name: string }>();
  readonly #starting = new Set<string>();
  /**
   * The ids of the containers that have died and not started again. Docker 20.10 sends that event
   * while it still lists the container as running.
   */
  readonly #dead = new Set<string>();
  /** The names that the engine has refused, until an event frees them or the next retry. */
  readonly #refused = new Set<string>();
  readonly #passes = new Semaphore(1);
  /** By id, newest first. */
  #listed = new Map<string, ListedContainer>();
  /** The ids of the containers that the next pass must list again. */
  #stale: Set<string> | "all" = "all";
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
    if (id) this.#listAgain([id]);
  }

  release(taskId: string): void {
    this.#claims.delete(taskId);
  }

  /** Call this when the names on the node's networks change. */
  wake(): void {
    this.#rung.resolve();
  }

  #listAgain(ids: readonly string[] | "all"): void {
    if (ids === "all") this.#stale = "all";
    else if (this.#stale !== "all") this.#stale = this.#stale.union(new Set(ids));
    this.wake();
  }

  /** The ids of the task's container, and of those that decide whether it gets its name. */
  #rivalsOf(task: Task): string[] {
    const claim = this.#claims.get(task.ID);
    if (!claim) return [];
    const claimed = [...this.#claims.values()].filter(({ name }) => name === claim.name);
    const listed = [...this.#listed.values()].filter((found) =>
      nameOf(found) === claim.name || found.Labels?.[LABEL.serviceId] === task.ServiceID
    );
    return [...claimed.flatMap(({ id }) => id ?? []), ...listed.map(({ Id }) => Id)];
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
    const rivals = this.#rivalsOf(task);
    this.#starting.add(task.ID);
    // The event of this start can arrive after the engine's answer.
    this.#dead.delete(this.#claims.get(task.ID)?.id ?? "");
    this.#listAgain(rivals);
    try {
      // Any new neighbour can need a name that a running container hides.
      await this.settle();
      await start();
    } finally {
      this.#starting.delete(task.ID);
      this.#listAgain(rivals);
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
      this.#dead.clear();
      this.#listAgain("all");
    };
    const onEvent = ({ Action, Actor }: EngineEvent): void => {
      const { name = "", oldName = name, ...labels } = Actor?.Attributes ?? {};
      const isOwn = labels[LABEL.owner] === this.#nodeId && PROJECT_LABEL in labels;
      if (this.#refused.delete(oldName.replace(/^\//, ""))) this.wake();
      if (!isOwn || !Actor?.ID) return;
      if (Action === "die") this.#dead.add(Actor.ID);
      if (Action === "start" || Action === "destroy") this.#dead.delete(Actor.ID);
      this.#listAgain([Actor.ID]);
    };
    const filters = { type: ["container"], event: CHANGES };
    const following = followEvents(this.#engine, filters, { onEvent, onGap }, signal)
      .finally(() => this.wake());
    const retries = setInterval(() => {
      if (this.#stale === "all" || this.#refused.size > 0) onGap();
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
      if (this.#claims.size === 0) {
        this.#stale = "all";
        return;
      }
      // A start can end while the engine lists the container as stopped.
      const starting = new Set(this.#starting);
      await this.#refresh();
      const hides = this.#hides();
      if (!hides) return;
      const all = [...this.#listed.values()].flatMap((one) => this.#named(one, starting, hides));
      for (const { id, to } of renames(all)) await this.#rename(id, to);
    }).catch((error: unknown) => {
      this.#stale = "all";
      this.#note(error);
    });
  }

  async #refresh(): Promise<void> {
    const stale = this.#stale;
    this.#stale = new Set();
    const listed = await this.#list(stale);
    const fresh = new Map(listed.map((found) => [found.Id, found]));
    this.#listed = stale === "all" ? fresh : updated(this.#listed, stale, fresh);
  }

  #named(found: ListedContainer, starting: ReadonlySet<string>, hides: Hides): NamedContainer[] {
    const { Id: id, State = "", Labels } = found;
    const { [LABEL.taskId]: taskId = "", [LABEL.taskName]: taskName = "" } = Labels ?? {};
    const claim = this.#claims.get(taskId);
    // The task has yet to find its container.
    if (claim && claim.id === undefined) return [];
    const wanted = claim?.id === id ? claim.name : undefined;
    const isAlive = ["running", "paused"].includes(State) && !this.#dead.has(id);
    const isStarting = State === "restarting" || (wanted !== undefined && starting.has(taskId));
    const runs = isAlive || isStarting;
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

  async #list(ids: ReadonlySet<string> | "all"): Promise<ListedContainer[]> {
    const signal = limit();
    const label = [`${LABEL.owner}=${this.#nodeId}`, PROJECT_LABEL];
    const query = { all: true, filters: { label } };
    const listed = ids === "all"
      ? await listContainers(this.#engine, query, signal)
      : await listAmong(this.#engine, ids, query, signal);
    return await withOwnLabels(this.#engine, listed, signal);
  }

  #note(error: unknown): void {
    this.#logger.log("debug", "a container lacks Compose's name", { error: messageOf(error) });
  }
}

/** The containers by id, newest first, after the engine has answered `fresh` for the ids `asked`. */
function updated(
  known: ReadonlyMap<string, ListedContainer>,
  asked: ReadonlySet<string>,
  fresh: ReadonlyMap<string, ListedContainer>,
): Map<string, ListedContainer> {
  const added = [...fresh.values()].filter(({ Id }) => !known.has(Id));
  const kept = [...known].flatMap(([id, old]) => asked.has(id) ? fresh.get(id) ?? [] : old);
  // The engine gives whole seconds. Within a second, the container that appeared later is newer.
  const sorted = [...added, ...kept].sort((a, b) => b.Created - a.Created);
  return new Map(sorted.map((found) => [found.Id, found]));
}
