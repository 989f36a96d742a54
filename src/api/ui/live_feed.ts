import type { Clock } from "../../base/clock.ts";
import { type Applied, clusterOf, type View } from "../../model/view.ts";
import type { Objects } from "../../model/objects.ts";
import type { Backend } from "../backend.ts";
import type { ManagerState } from "../../model/cluster/manager_state.ts";
import { silentNodeIds, toleranceSentence } from "../../model/cluster/tolerance.ts";
import { type ReplicaCount, replicaCount } from "../../model/services/service_status.ts";
import { readinessOf } from "../../core/orchestrator/readiness.ts";
import {
  type Batch,
  type ClusterRow,
  type Counts,
  ROW_TABLES,
  rowOf,
  type Rows,
  type RowTable,
  type ServiceCount,
  type Snapshot,
  type TaskRow,
} from "./rows.ts";
import type { DashboardFeature } from "./ui_options.ts";

/**
 * How long changes are batched: too short for a user to notice, but long enough to turn a burst of
 * task changes into one message.
 */
const GATHER_MS = 50;
/**
 * Number of recent batches of changes that are kept, so that a reader can catch up after it
 * reconnects. In a busy cluster, with one batch every `GATHER_MS`, this covers about 25 seconds.
 */
const MAX_BATCHES = 512;
/**
 * How often the managers' Raft status is polled while there are readers. The status is not in the
 * store, so the feed is not notified when it changes.
 */
const CLUSTER_LOOK_MS = 500;
/**
 * Limits on the history of task counts: `MAX_POINTS` is the number of points kept for each service,
 * and `MAX_HISTORIES` is the number of services that have a history.
 */
const MAX_POINTS = 720;
const MAX_HISTORIES = 2_000;

/**
 * One point in a service's history: `[seconds since 1970, running tasks, desired tasks]`. A point
 * is added whenever either count changes.
 */
export type ReplicaPoint = readonly [number, number, number];

export interface FeedReader {
  send(at: string, text: string): void;
}

type Tables = { [T in RowTable]: Map<string, Rows[T]> };

/**
 * The cluster's objects as rows, and a feed of changed rows. A reader that reconnects gets the
 * changes since its last position. If these changes are no longer kept, the reader must load a new
 * snapshot.
 */
export class LiveFeed {
  readonly #backend: Backend;
  readonly #clock: Clock;
  /**
   * A prefix for positions in the feed. It differs for each process, so that a position from before
   * a restart is not mistaken for a current position.
   */
  readonly #epoch: string;
  readonly #tables: readonly RowTable[];
  readonly #rows: Tables;
  /** By the object and not by its version, which stays the same in a view without a leader. */
  readonly #rowsByObject = new WeakMap<object, unknown>();
  /**
   * This manager's store, once `#rows` has been filled from it. Until then, `#rows` holds only the
   * objects that have changed. The feed keeps the view, because each read would ask other managers.
   */
  #view: View | undefined;
  /** A view without a leader has fixed statuses of this node's tasks, so it must be read again. */
  #isViewStale = false;
  readonly #readers = new Set<FeedReader>();
  readonly #batches: { seq: number; text: string }[] = [];
  readonly #history = new Map<string, ReplicaPoint[]>();
  /** The services whose counts may have changed since the last batch. */
  readonly #touched = new Set<string>();
  #seq = 0;
  /** Rows of different tables can have the same id, such as a deployment and its job. */
  #changed = new Map<string, { readonly table: RowTable; readonly id: string }>();
  #flushPlanned = false;
  #cluster: ClusterRow | undefined;
  #clusterText = "";
  #lookPlanned = false;
  #closed = false;
  readonly #closing = new AbortController();
  readonly #unwatch: () => void;

  constructor(
    backend: Backend,
    clock: Clock,
    epoch: string,
    features: readonly DashboardFeature[],
  ) {
    this.#tables = feedTables(features);
    this.#rows = emptyTables(this.#tables);
    this.#backend = backend;
    this.#clock = clock;
    this.#epoch = epoch;
    this.#unwatch = backend.watch((changes) => this.#onChanges(changes));
  }

  close(): void {
    this.#closed = true;
    this.#closing.abort();
    this.#unwatch();
  }

  get readers(): number {
    return this.#readers.size;
  }

  /** All rows, rebuilt from the store. @throws FleetError unavailable on a worker */
  async snapshot(): Promise<Snapshot> {
    const heard = await this.#heard();
    const { stale } = await this.#backend.read((view) => {
      this.#fill(view);
      this.#takeCluster(this.#clusterRow(clusterOf(view)?.ID ?? "", heard));
    });
    this.#isViewStale = stale;
    const counts = this.#notePoints(this.#rows.service.keys());
    const rows = Object.fromEntries(
      this.#tables.map((table) => [table, [...this.#rows[table].values()]]),
    ) as unknown as Snapshot["rows"];
    return { at: this.#at(this.#seq), rows, cluster: this.#cluster!, counts };
  }

  #fill(view: View): void {
    const fresh = emptyTables(this.#tables);
    for (const table of this.#tables) {
      for (const object of view.all(table)) {
        const row = this.#rowOf(table, object);
        (fresh[table] as Map<string, unknown>).set(object.ID, row);
      }
    }
    for (const row of fresh.task.values()) this.#noteUnstoredChange(row);
    Object.assign(this.#rows, fresh);
    this.#view = view;
  }

  #rowOf<T extends RowTable>(table: T, object: Objects[T]): unknown {
    if (!this.#rowsByObject.has(object)) this.#rowsByObject.set(object, rowOf(table, object));
    return this.#rowsByObject.get(object);
  }

  /** Without a leader, this node's tasks stop and start without a change in the store. */
  #noteUnstoredChange(row: TaskRow): void {
    const known = this.#rows.task.get(row.id);
    if (!known || known === row || JSON.stringify(known) === JSON.stringify(row)) return;
    this.#noteChange("task", row.id);
    this.#touched.add(row.service);
    this.#planFlush();
  }

  /** If the store cannot be read, the rows stay as they are. */
  async #readAgain(): Promise<void> {
    await this.#backend.read((view) => this.#fill(view)).then(
      ({ stale }) => this.#isViewStale = stale,
      () => {},
    );
  }

  /**
   * Adds a reader and sends it every batch after the position `from`. Returns false and sends
   * nothing if some of these batches are no longer kept. Call `leave` when the reader has gone.
   */
  join(reader: FeedReader, from: string): boolean {
    const [epoch, text] = from.split(".");
    const seq = Number(text);
    const oldest = this.#seq - this.#batches.length;
    if (epoch !== this.#epoch || !(seq >= oldest && seq <= this.#seq)) return false;
    // Add the reader before sending the missed batches. If its buffer overflows in the loop below,
    // the reader calls `leave`. Adding the reader after the loop would undo that call, and the
    // reader would stay subscribed forever.
    this.#readers.add(reader);
    for (const batch of this.#batches) {
      if (batch.seq > seq) reader.send(this.#at(batch.seq), batch.text);
    }
    this.#planLook();
    return true;
  }

  leave(reader: FeedReader): void {
    this.#readers.delete(reader);
  }

  history(serviceId: string): readonly ReplicaPoint[] {
    return this.#history.get(serviceId) ?? [];
  }

  #at(seq: number): string {
    return `${this.#epoch}.${seq}`;
  }

  #onChanges(changes: readonly Applied[]): void {
    // A node that becomes a manager again has another store.
    const last = changes.at(-1);
    if (last && this.#view && !hasApplied(this.#view, last)) this.#view = undefined;
    if (this.#isViewStale) this.#view = undefined;
    for (const change of changes) {
      const { op, table, object } = change;
      if (!this.#tables.includes(table)) continue;
      const rows = this.#rows[table] as Map<string, unknown>;
      if (op === "remove") rows.delete(object.ID);
      else rows.set(object.ID, this.#rowOf(table, object as never));
      this.#noteChange(table, object.ID);
      for (const id of this.#servicesOf(change)) this.#touched.add(id);
    }
    if (this.#changed.size > 0) this.#planFlush();
  }

  #noteChange(table: RowTable, id: string): void {
    this.#changed.set(`${table} ${id}`, { table, id });
  }

  /** The ids of the services whose counts a change can affect. */
  #servicesOf({ table, object, previous }: Applied): Iterable<string> {
    if (table === "service") return [object.ID];
    if (table === "task") return object.ServiceID ? [object.ServiceID] : [];
    const hasNewState = table === "node" && (object.Status.State !== previous?.Status.State ||
      object.Spec.Availability !== previous.Spec.Availability);
    return hasNewState ? this.#rows.service.keys() : [];
  }

  #planFlush(): void {
    if (this.#flushPlanned) return;
    this.#flushPlanned = true;
    this.#clock.after(GATHER_MS, () => {
      this.#flushPlanned = false;
      if (!this.#closed) this.#flush();
    });
  }

  #flush(): void {
    const put: Record<string, unknown[]> = {};
    const gone: Record<string, string[]> = {};
    for (const { table, id } of this.#changed.values()) {
      const row = this.#rows[table].get(id);
      if (row) (put[table] ??= []).push(row);
      else (gone[table] ??= []).push(id);
    }
    this.#changed = new Map();
    const counts = this.#notePoints(this.#touched);
    if (!this.#view) void this.#beginHistory();
    this.#touched.clear();
    this.#publish({ put, gone, counts } as Batch);
  }

  /**
   * Starts recording the history of task counts for all services. If the store cannot be read, the
   * next change to the store triggers another attempt.
   */
  async #beginHistory(): Promise<void> {
    await this.#backend.read((view) => this.#fill(view)).then(
      ({ stale }) => {
        this.#isViewStale = stale;
        const counts = this.#notePoints(this.#rows.service.keys());
        if (this.#readers.size > 0) this.#publish({ put: {}, gone: {}, counts });
      },
      () => {},
    );
  }

  #publish(batch: Batch): void {
    const seq = ++this.#seq;
    const text = JSON.stringify(batch);
    this.#batches.push({ seq, text });
    if (this.#batches.length > MAX_BATCHES) this.#batches.shift();
    for (const reader of this.#readers) reader.send(this.#at(seq), text);
  }

  #planLook(): void {
    if (this.#lookPlanned || this.#closed || this.#readers.size === 0) return;
    this.#lookPlanned = true;
    this.#clock.after(CLUSTER_LOOK_MS, () => void this.#look());
  }

  async #look(): Promise<void> {
    const heard = await this.#heard();
    if (this.#closed) return;
    const cluster = this.#clusterRow(this.#cluster?.id ?? "", heard);
    this.#takeCluster(cluster);
    if (!cluster.quorum || this.#isViewStale) await this.#readAgain();
    this.#lookPlanned = false;
    this.#planLook();
  }

  /**
   * Stores the newest state of the managers, and publishes it if it has changed. The first state
   * needs no message, because readers get it with their snapshot.
   */
  #takeCluster(cluster: ClusterRow): void {
    const text = JSON.stringify(cluster);
    if (text === this.#clusterText) return;
    const isFirst = this.#cluster === undefined;
    this.#clusterText = text;
    this.#cluster = cluster;
    if (!isFirst) this.#publish({ put: {}, gone: {}, cluster });
  }

  /**
   * Returns the state of the managers as the leader sees it. Returns undefined if this node is a
   * worker or the request fails. Never throws.
   */
  async #heard(): Promise<ManagerState | undefined> {
    if (!this.#backend.localState().manager) return undefined;
    return await this.#backend.managersHeard(this.#closing.signal).catch(() => undefined);
  }

  #clusterRow(id: string, heard: ManagerState | undefined): ClusterRow {
    const local = this.#backend.localState();
    if (!local.manager || !heard) {
      const tolerance = local.error || "no manager runs on this node: open another manager's page";
      return {
        id,
        self: local.nodeId,
        leader: "",
        tolerance,
        quorum: false,
        silent: [],
        managers: [],
      };
    }
    const { leaderId, managers } = heard;
    const voters = managers.filter(({ voter }) => voter);
    const reachable = voters.filter((manager) => manager.reachable).length;
    return {
      id,
      self: local.nodeId,
      leader: leaderId,
      tolerance: toleranceSentence(voters.length, reachable),
      quorum: leaderId !== "" && reachable > voters.length / 2,
      silent: [...silentNodeIds(heard)].sort(),
      managers: managers.map(({ nodeId, reachable, voter }) => ({
        node: nodeId,
        reachable,
        voter,
      })),
    };
  }

  /** Counts the tasks of these services, and adds the counts to their histories. */
  #notePoints(serviceIds: Iterable<string>): Counts {
    const view = this.#view;
    if (!view) return {};
    const counts: Record<string, ServiceCount> = {};
    for (const id of serviceIds) {
      const service = view.get("service", id);
      if (service) {
        counts[id] = {
          ...replicaCount(view, service),
          readiness: readinessOf(view, service).State,
        };
        this.#notePoint(id, counts[id]);
      } else this.#history.delete(id);
    }
    return counts;
  }

  #notePoint(serviceId: string, { running, wanted }: ReplicaCount): void {
    const points = this.#history.get(serviceId) ?? [];
    const last = points.at(-1);
    if (last && last[1] === running && last[2] === wanted) return;
    if (!this.#history.has(serviceId) && this.#history.size >= MAX_HISTORIES) return;
    points.push([Math.round(this.#clock.now() / 10) / 100, running, wanted]);
    if (points.length > MAX_POINTS) points.shift();
    this.#history.set(serviceId, points);
  }
}

export const feedTables = (features: readonly DashboardFeature[]): RowTable[] => [
  ...ROW_TABLES,
  ...features.flatMap(({ liveTables = [] }) => liveTables),
];

const hasApplied = (view: View, { op, table, object }: Applied): boolean =>
  view.get(table, object.ID) === (op === "remove" ? undefined : object);

function emptyTables(tables: readonly RowTable[]): Tables {
  return Object.fromEntries(tables.map((table) => [table, new Map()])) as unknown as Tables;
}
