import type {
  Batch,
  ClusterRow,
  Rows,
  RowTable,
  ServiceCount,
  Snapshot,
  TaskRow,
} from "@/src/api/ui/rows.ts";
import { ApiFailure, getJson, isLoggedOut } from "./api.ts";
import { logInAgain } from "./elsewhere.ts";
import { readEvents, type ServerEvent } from "./server_events.ts";
import { SilenceTimer } from "./silence.ts";
import { type TaskChange, TaskLists } from "./task_lists.ts";
import { getStream } from "./streams.ts";

/** The state of the page's connection to the agent. */
export type LinkState =
  | { readonly kind: "loading" }
  | { readonly kind: "live" }
  | { readonly kind: "lost"; readonly since: number }
  | { readonly kind: "refused"; readonly message: string }
  | { readonly kind: "expired" };

/**
 * Time without an event after which the stream counts as lost, even if the browser reports no
 * error. The agent sends a heartbeat every 5 s.
 */
const SILENCE_MS = 8_000;
/**
 * Minimum time between redraws, because people cannot follow faster updates. An isolated change is
 * drawn immediately.
 */
const DRAW_MS = 120;
const HIDDEN_DRAW_MS = 1_000;
/**
 * Initial reconnect delay. Each failed attempt to load a snapshot increases the delay, up to
 * `MAX_RETRY_MS`.
 */
const RETRY_MS = 1_000;
const MAX_RETRY_MS = 10_000;
/** The tables that exist before the first snapshot, which adds those of the features. */
const TABLES: readonly RowTable[] = [
  "node",
  "service",
  "task",
  "network",
  "secret",
  "config",
];

type Tables = { [T in RowTable]: Map<string, Rows[T]> };

/**
 * The page's copy of the cluster's state. Changes are batched into one redraw. Unchanged arrays
 * keep their object identity, so that only the changed parts of the page are redrawn.
 */
export class Store {
  readonly tables: Tables = empty();
  cluster: ClusterRow | undefined;
  link: LinkState = { kind: "loading" };
  readonly #tasks = new TaskLists();
  /** Tasks grouped by node id and by service id. Tasks without a node are under the key "". */
  readonly tasksByNode: ReadonlyMap<string, readonly TaskRow[]> = this.#tasks.byNode;
  readonly tasksByService: ReadonlyMap<string, readonly TaskRow[]> = this.#tasks.byService;
  #lists: { [T in RowTable]?: readonly Rows[T][] } = {};
  readonly #listeners = new Set<() => void>();
  #counts: Record<string, ServiceCount> = {};
  #framePlanned = false;
  #drawnAt = -Infinity;
  #at = "";
  /** Aborting this ends the current stream. */
  #stream: AbortController | undefined;
  #silence: SilenceTimer | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;
  #retryMs = RETRY_MS;
  #stopped = false;
  #ahead: Promise<Snapshot> | undefined;

  /** Whether the manager says that the cluster has no leader, and so refuses every change. */
  get lacksLeader(): boolean {
    return this.link.kind === "live" && this.cluster?.quorum === false;
  }

  /** All rows of a table, sorted by name. */
  list<T extends RowTable>(table: T): readonly Rows[T][] {
    const known = this.#lists[table] as readonly Rows[T][] | undefined;
    if (known) return known;
    const rows = [...this.tables[table]?.values() ?? []] as Rows[T][];
    const key = (row: Rows[T]) => "name" in row ? row.name : row.id;
    rows.sort((a, b) => natural(key(a), key(b)));
    (this.#lists as Record<string, unknown>)[table] = rows;
    return rows;
  }

  /** A service's replicas, as the agent counts them for the command line too. */
  count(serviceId: string): ServiceCount {
    return this.#counts[serviceId] ?? { running: 0, wanted: 0, finished: 0, readiness: "starting" };
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Prefetches the first snapshot, without waiting for the session check. */
  loadAhead(): void {
    this.#ahead = getJson<Snapshot>("/live/snapshot");
    // Ignore a failed prefetch. `#begin` then requests the snapshot again and shows any error.
    this.#ahead.catch(() => this.#ahead = undefined);
  }

  start(): void {
    this.#stopped = false;
    this.link = { kind: "loading" };
    void this.#begin();
  }

  stop(): void {
    this.#stopped = true;
    this.#endStream();
  }

  #endStream(): void {
    this.#stream?.abort();
    this.#silence?.stop();
    clearTimeout(this.#retry);
  }

  /** Loads a new snapshot, then follows the changes. */
  async #begin(): Promise<void> {
    this.#endStream();
    try {
      const snapshot = await (this.#ahead ?? getJson<Snapshot>("/live/snapshot"));
      this.#ahead = undefined;
      if (this.#stopped) return;
      for (const table of Object.keys(snapshot.rows) as RowTable[]) {
        const rows = new Map<string, unknown>();
        for (const row of snapshot.rows[table]) {
          const known = this.tables[table]?.get(row.id);
          // Without a leader, a task's row changes and keeps its version.
          rows.set(row.id, JSON.stringify(known) === JSON.stringify(row) ? known : row);
        }
        (this.tables as Record<string, unknown>)[table] = rows;
      }
      this.cluster = snapshot.cluster;
      this.#counts = { ...snapshot.counts };
      this.#at = snapshot.at;
      this.#lists = {};
      this.#tasks.reset(this.tables.task.values());
      this.#notify();
      this.#retryMs = RETRY_MS;
      this.#follow();
    } catch (error) {
      if (isLoggedOut(error)) return await this.#expired();
      if (error instanceof ApiFailure) this.#set({ kind: "refused", message: error.message });
      else this.#lost();
      this.#again();
    }
  }

  #again(): void {
    if (this.#stopped) return;
    this.#retry = setTimeout(() => void this.#begin(), this.#retryMs);
    this.#retryMs = Math.min(MAX_RETRY_MS, this.#retryMs * 1.5);
  }

  /**
   * Streams the changes since the last known position. If the agent has already discarded some of
   * these changes, the page loads a new snapshot.
   */
  #follow(): void {
    if (this.#stopped) return;
    this.#endStream();
    const stream = new AbortController();
    this.#stream = stream;
    const silence = new SilenceTimer(SILENCE_MS, () => {
      this.#lost();
      this.#follow();
    });
    this.#silence = silence;
    this.#read(stream.signal, () => silence.heard()).catch((error) => {
      if (stream.signal.aborted) return;
      silence.stop();
      if (isLoggedOut(error)) return void this.#expired();
      this.#lost();
      if (error instanceof ApiFailure) this.#again();
      else this.#retry = setTimeout(() => this.#follow(), RETRY_MS);
    });
  }

  /**
   * Reads the stream until it fails or is superseded by a new stream or snapshot. Calls `heard`
   * after each event.
   */
  async #read(signal: AbortSignal, heard: () => void): Promise<void> {
    // Do not use an EventSource: it can only send the cookie, but the agent also requires the
    // session's secret.
    const { body } = await getStream(`/live/stream?from=${encodeURIComponent(this.#at)}`, signal);
    for await (const event of readEvents(body!)) {
      if (signal.aborted) return;
      if (!this.#take(event)) return;
      heard();
    }
    throw new Error("the agent ended the stream");
  }

  /** Applies an event; returns whether the stream continues after it. */
  #take({ name, id, data }: ServerEvent): boolean {
    if (name === "again") {
      void this.#begin();
      return false;
    }
    if (name === "expired") {
      this.#endStream();
      this.#set({ kind: "expired" });
      return false;
    }
    if (this.link.kind !== "live") this.#set({ kind: "live" });
    if (name === "change") {
      this.#at = id;
      this.#apply(JSON.parse(data) as Batch);
    }
    return true;
  }

  /**
   * Called when the agent no longer accepts the session. If a different manager now answers at this
   * page's address, logs in to that manager. Otherwise marks the session as expired.
   */
  async #expired(): Promise<void> {
    if (this.#stopped) return;
    if (await logInAgain()) return await this.#begin();
    this.#set({ kind: "expired" });
  }

  #lost(): void {
    if (this.link.kind !== "lost") this.#set({ kind: "lost", since: Date.now() });
  }

  #set(link: LinkState): void {
    this.link = link;
    this.#notify();
  }

  #apply(batch: Batch): void {
    if (batch.cluster) this.cluster = batch.cluster;
    Object.assign(this.#counts, batch.counts);
    for (const id of batch.gone.service ?? []) delete this.#counts[id];
    const tasks: TaskChange[] = [];
    for (const table of Object.keys(this.tables) as RowTable[]) {
      const put = batch.put[table] ?? [];
      const gone = batch.gone[table] ?? [];
      if (put.length + gone.length === 0) continue;
      const rows = this.tables[table] as Map<string, unknown>;
      for (const row of put) {
        if (table === "task") tasks.push([this.tables.task.get(row.id), row as TaskRow]);
        rows.set(row.id, row);
      }
      for (const id of gone) {
        if (table === "task") tasks.push([this.tables.task.get(id), undefined]);
        rows.delete(id);
      }
      delete this.#lists[table];
    }
    this.#tasks.apply(tasks);
    this.#notify();
  }

  #notify(): void {
    if (this.#framePlanned) return;
    this.#framePlanned = true;
    const draw = () => {
      this.#framePlanned = false;
      this.#drawnAt = performance.now();
      for (const listener of this.#listeners) listener();
    };
    // Browsers do not run animation frames for a page in the background.
    const plan = () => document.hidden ? draw() : requestAnimationFrame(draw);
    const restMs = this.#drawnAt + (document.hidden ? HIDDEN_DRAW_MS : DRAW_MS) - performance.now();
    if (restMs > 0) setTimeout(plan, restMs);
    else plan();
  }
}

export const store = new Store();

function empty(): Tables {
  return Object.fromEntries(TABLES.map((table) => [table, new Map()])) as unknown as Tables;
}

const collator = new Intl.Collator("en", { numeric: true });

/** Sorts `web2` before `web10`. */
function natural(a: string, b: string): number {
  return collator.compare(a, b);
}
