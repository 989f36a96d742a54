import { type Clock, untilBeat } from "../../base/clock.ts";
import type { Logger } from "../../base/log.ts";
import { messageOf } from "../../base/errors.ts";
import { realClock } from "../host/real_clock.ts";
import type { EngineApi } from "./engine.ts";
import { type EngineEvent, followEvents, signalOf } from "./event_stream.ts";

/**
 * Events that can change a task's state. `health_status` also selects `health_status: healthy`, and
 * so on. A `kill` changes nothing yet, and is only remembered.
 */
const EVENTS = ["start", "kill", "die", "destroy", "health_status", "oom", "pause", "unpause"];

const DISCONNECTS = { type: ["network"], event: ["disconnect"] };

/**
 * Watchers are woken at this interval even if no event arrives, because the engine drops events for
 * a reader that is slow.
 */
const SAFETY_LOOK_MS = 30_000;
/** Each woken watcher inspects its container. With more containers than this, they take turns. */
const MAX_SAFETY_LOOKS = 50;

/** The map key for watchers that watch every container. */
const ALL = "";

/**
 * Subscribes once to the engine's events, and wakes a container's watchers on each of its events.
 */
export class ContainerEvents {
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  readonly #filters: Readonly<Record<string, readonly string[]>>;
  readonly #watchers = new Map<string, Set<(containerId?: string) => void>>();
  readonly #onStart = new Set<() => void>();
  /** Containers that this process is starting; their next `start` event wakes no watcher. */
  readonly #starting = new Set<string>();
  /** By container, until its next start or its removal. Linux has 64 signals. */
  readonly #signals = new Map<string, Set<string>>();
  #count = 0;
  /** The count after each container's last event. */
  readonly #changedAt = new Map<string, number>();
  /** The count after the last time at which any container may have changed. */
  #allChangedAt = 0;
  #breaks = 0;

  /**
   * `label` (`key=value`) filters the containers; by default all containers are watched. `events`
   * lists the names of the events to subscribe to.
   */
  constructor(
    engine: EngineApi,
    logger: Logger,
    { label, events = EVENTS }: { readonly label?: string; readonly events?: readonly string[] },
  ) {
    this.#engine = engine;
    this.#logger = logger;
    this.#filters = {
      type: ["container"],
      event: events,
      ...(label === undefined ? {} : { label: [label] }),
    };
  }

  /**
   * A counter that dates `docker inspect` results. It is incremented on every event, and whenever
   * events may have been missed. The exception is a container start announced with
   * {@link expectStart}: the caller that starts the container must discard its result itself.
   */
  get count(): number {
    return this.#count;
  }

  /** Whether the container may have changed since {@link count} had this value. */
  hasChangedSince(containerId: string, count: number): boolean {
    return Math.max(this.#allChangedAt, this.#changedAt.get(containerId) ?? 0) > count;
  }

  /** How often the stream has opened or ended, as it does when the engine restarts. */
  get breaks(): number {
    return this.#breaks;
  }

  /**
   * The signals that the container has received in its last run, in their order. Those from before
   * the last break of the stream are missing, because they may belong to an earlier run.
   */
  signalsOf(containerId: string): string[] {
    return [...this.#signals.get(containerId) ?? []];
  }

  /** Calls `wake` at every event of the container, and whenever events may have been missed. */
  watch(containerId: string, wake: (containerId?: string) => void): () => void {
    const set = this.#watchers.get(containerId) ?? new Set();
    set.add(wake);
    this.#watchers.set(containerId, set);
    return () => {
      set.delete(wake);
      if (set.size === 0 && this.#watchers.get(containerId) === set) {
        this.#watchers.delete(containerId);
      }
    };
  }

  /**
   * Calls `wake` with the container's id on every event of any container. Calls it without an id
   * when events may have been missed.
   */
  watchAll(wake: (containerId?: string) => void): () => void {
    return this.watch(ALL, wake);
  }

  /** Call this before a task starts this container, so that the `start` event wakes no watcher. */
  expectStart(containerId: string): void {
    this.#starting.add(containerId);
  }

  /**
   * Calls `wake` when a container starts without a preceding {@link expectStart}, that is, when its
   * task did not start it. Also calls `wake` when events may have been missed.
   */
  watchStarts(wake: () => void): () => void {
    this.#onStart.add(wake);
    return () => void this.#onStart.delete(wake);
  }

  async run(signal: AbortSignal, clock: Clock = realClock): Promise<void> {
    const planLook = (): () => void =>
      clock.after(untilBeat(clock, SAFETY_LOOK_MS), () => {
        cancelLook = planLook();
        this.#wake([ALL, ...this.#nextTurn()]);
      });
    let cancelLook = planLook();
    let away = false;
    const listener = {
      onOpen: () => {
        this.#logger.faults?.end("engine-silent");
        if (away) this.#logger.log("info", "the engine answers again");
        away = false;
      },
      onError: (error: unknown) => {
        this.#logger.faults?.note("engine-silent", error);
        // Log this once per outage, because an outage can last for hours.
        if (!away) {
          this.#logger.log("warn", "the engine's events stopped; connecting again", {
            error: messageOf(error),
          });
        }
        away = true;
      },
      onGap: () => {
        this.#breaks++;
        this.#starting.clear();
        this.#signals.clear();
        this.#wake([...this.#watchers.keys()]);
      },
      onEvent: (event: EngineEvent) => {
        const { Action, Actor } = event;
        if (!Actor?.ID) return;
        this.#noteSignals(Actor.ID, event);
        if (Action === "kill") return;
        if (Action === "start" && this.#starting.delete(Actor.ID)) return;
        this.#changedAt.set(Actor.ID, ++this.#count);
        // The map must not keep the ids of removed containers.
        if (Action === "destroy") this.#doubtAll();
        if (Action === "start") { for (const wake of [...this.#onStart]) wake(); }
        for (const key of [Actor.ID, ALL]) {
          for (const wake of [...this.#watchers.get(key) ?? []]) wake(Actor.ID);
        }
      },
    };
    try {
      await followEvents(this.#engine, this.#filters, listener, signal);
    } finally {
      cancelLook();
    }
  }

  /**
   * Wakes a container's watchers when it leaves a network, until `signal` is aborted. That needs a
   * second stream, because a network's event has none of the container's labels.
   */
  followDisconnects(signal: AbortSignal): Promise<void> {
    const onEvent = ({ Actor }: EngineEvent): void => {
      const id = Actor?.Attributes?.["container"];
      const watchers = id && this.#watchers.get(id);
      if (!watchers) return;
      this.#changedAt.set(id, ++this.#count);
      for (const wake of [...watchers]) wake(id);
    };
    // The first stream breaks at the same time, and wakes all watchers.
    return followEvents(this.#engine, DISCONNECTS, { onEvent, onGap: () => {} }, signal);
  }

  #noteSignals(containerId: string, event: EngineEvent): void {
    if (event.Action === "start" || event.Action === "destroy") this.#signals.delete(containerId);
    const number = signalOf(event);
    if (number === undefined) return;
    this.#signals.set(containerId, new Set([...this.signalsOf(containerId), number]));
  }

  /** The containers that have waited longest for a safety look. They move to the end of the map. */
  #nextTurn(): string[] {
    const due = [...this.#watchers].filter(([id]) => id !== ALL).slice(0, MAX_SAFETY_LOOKS);
    for (const [id, watchers] of due) {
      this.#watchers.delete(id);
      this.#watchers.set(id, watchers);
    }
    return due.map(([id]) => id);
  }

  #doubtAll(): void {
    this.#allChangedAt = ++this.#count;
    this.#changedAt.clear();
  }

  #wake(ids: readonly string[]): void {
    this.#doubtAll();
    for (const id of ids) for (const wake of [...this.#watchers.get(id) ?? []]) wake();
    for (const wake of [...this.#onStart]) wake();
  }
}
