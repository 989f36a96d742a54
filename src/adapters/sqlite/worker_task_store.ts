import { factsOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { Task, TaskStatus } from "../../model/tasks/task.ts";
import { type RecordKeys, recordKeys } from "../crypto/record_keys.ts";
import { damagedPath, reportRebuilt } from "../host/damaged_file.ts";
import { exists } from "../host/maybe_file.ts";
import { Database, removeDatabase, setDatabaseAside } from "./database.ts";
import { WORKER_FORMAT, type WorkerSchema } from "./schema.ts";
import { damaged } from "./sqlite_error.ts";

/** A task that was assigned to this node, with its last known state. */
export interface StoredTask {
  readonly task: Task;
  readonly status: TaskStatus | undefined;
}

/**
 * This node's tasks, encrypted on disk. A restarted agent reads them to take over its running
 * containers.
 */
export class WorkerTaskStore {
  readonly #path: string;
  readonly #database: Database<WorkerSchema>;
  readonly #keys: RecordKeys;
  readonly #put;
  readonly #remove;
  readonly #setStatus;
  readonly #select;
  readonly #reseal;
  #closed = false;

  /**
   * Opens the database, or creates it if the node has none.
   * @throws FleetError as {@link Database.open}
   */
  static open(path: string, key: RecordKeys | Uint8Array): WorkerTaskStore {
    if (!exists(path)) Database.create<WorkerSchema>(path, WORKER_FORMAT, () => {});
    return new WorkerTaskStore(
      path,
      Database.open<WorkerSchema>(path, WORKER_FORMAT),
      recordKeys(key),
    );
  }

  /**
   * Like {@link open}, but sets a damaged database aside and begins a new one. The managers assign
   * the tasks again, and each task finds its container by name.
   */
  static async openOrRebuild(
    path: string,
    key: RecordKeys | Uint8Array,
    logger: Logger,
  ): Promise<WorkerTaskStore> {
    let store: WorkerTaskStore | undefined;
    try {
      store = WorkerTaskStore.open(path, key);
      await store.list();
      return store;
    } catch (error) {
      store?.close();
      if (!factsOf(error)?.isDamaged) throw error;
    }
    setDatabaseAside(path);
    store = WorkerTaskStore.open(path, key);
    reportRebuilt(path, logger);
    return store;
  }

  /** Removes the database and all its files. */
  static remove(path: string): void {
    removeDatabase(path);
    removeDatabase(damagedPath(path));
  }

  private constructor(path: string, database: Database<WorkerSchema>, keys: RecordKeys) {
    this.#path = path;
    this.#database = database;
    this.#keys = keys;
    const { kysely: db } = database;
    const none = new Uint8Array(0);
    this.#put = database.prepare(
      db.insertInto("worker_task").values({ id: "", record: none, status: null })
        .onConflict((conflict) =>
          conflict.column("id").doUpdateSet((row) => ({ record: row.ref("excluded.record") }))
        ),
    );
    this.#remove = database.prepare(db.deleteFrom("worker_task").where("id", "=", ""));
    this.#select = database.prepare(db.selectFrom("worker_task").selectAll());
    this.#reseal = database.prepare(
      db.updateTable("worker_task").set({ record: none, status: none }).where("id", "=", ""),
    );
    this.#setStatus = database.prepare(
      db.updateTable("worker_task").set({ status: none }).where("id", "=", ""),
    );
  }

  /**
   * Every task, sorted by id.
   * @throws FleetError corrupt, naming the record that cannot be trusted
   */
  async list(): Promise<StoredTask[]> {
    const rows = await this.#database.kysely.selectFrom("worker_task").selectAll().orderBy("id")
      .execute();
    return rows.map(({ id, record, status }) => ({
      task: this.#open<Task>(record, taskPlace(id)),
      status: status === null ? undefined : this.#open<TaskStatus>(status, statusPlace(id)),
    }));
  }

  #open<T>(record: Uint8Array, place: string): T {
    try {
      return JSON.parse(new TextDecoder().decode(this.#keys.open(record, place))) as T;
    } catch (error) {
      throw damaged(this.#path, (error as Error).message, error);
    }
  }

  #seal(value: Task | TaskStatus, place: string): Uint8Array {
    return this.#keys.seal(new TextEncoder().encode(JSON.stringify(value)), place);
  }

  /**
   * Adds or replaces the tasks in `put` and deletes the tasks in `removed`, in one transaction. A
   * replaced task keeps its status.
   * @throws FleetError unavailable (disk full)
   */
  replace(put: readonly Task[], removed: readonly string[]): void {
    if (put.length === 0 && removed.length === 0) return;
    this.#database.transaction(() => {
      for (const task of put) this.#put.run(task.ID, this.#seal(task, taskPlace(task.ID)), null);
      for (const id of removed) this.#remove.run(id);
    });
  }

  /**
   * Updates the statuses of stored tasks in one transaction; unknown tasks are ignored.
   * @throws as {@link replace}
   */
  setStatuses(updates: readonly { readonly id: string; readonly status: TaskStatus }[]): void {
    if (updates.length === 0) return;
    this.#database.transaction(() => {
      for (const { id, status } of updates) {
        this.#setStatus.run(this.#seal(status, statusPlace(id)), id);
      }
    });
  }

  /**
   * Encrypts every record with the current key. Returns false if the database is closed.
   * @throws as {@link replace}
   */
  reseal(): Promise<boolean> {
    if (this.#closed) return Promise.resolve(false);
    const anew = (record: Uint8Array, place: string) =>
      this.#keys.seal(this.#keys.open(record, place), place);
    this.#database.transaction(() => {
      for (const row of this.#select.all()) {
        const { id, record, status } = row as unknown as WorkerSchema["worker_task"];
        const [task, state] = [taskPlace(id), statusPlace(id)];
        this.#reseal.run(anew(record, task), status === null ? null : anew(status, state), id);
      }
    });
    return Promise.resolve(true);
  }

  get closed(): boolean {
    return this.#closed;
  }

  close(): void {
    this.#closed = true;
    this.#database.close();
  }
}

function taskPlace(id: string): string {
  return `record of task ${id}`;
}

function statusPlace(id: string): string {
  return `status of task ${id}`;
}
