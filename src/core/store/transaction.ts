import { FleetError } from "../../base/errors.ts";
import type { Node } from "../../model/node.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import { containerKey } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import { timeText } from "../../model/meta.ts";
import type { Change, View } from "../../model/view.ts";
import { isAttached, isWaiting, namesOfNode, uniqueName } from "./memory_store.ts";

/**
 * A View with uncommitted changes, which only this transaction sees. Each change is checked: the
 * object must exist, its name must be unique, and an update must be based on the newest version.
 *
 * Transactions nest: a batch is a transaction over the store, and each writer in the batch has a
 * transaction over the batch. So a writer that fails leaves no changes behind.
 */
export class Transaction implements View {
  readonly #base: View;
  readonly #nowMs: number;
  readonly #changes = new Map<string, Change>();
  /** The changed objects of each table by id; undefined for removed ones. */
  readonly #touched = new Map<TableName, Map<string, Objects[TableName] | undefined>>();
  /**
   * Maps a table and a name to the id of the object that was last given that name in this
   * transaction. The object may have been renamed since.
   */
  readonly #named = new Map<string, string>();

  constructor(base: View, nowMs: number) {
    this.#base = base;
    this.#nowMs = nowMs;
  }

  get index(): number {
    return this.#base.index;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The changes, one per object, in the order in which the objects were first changed. */
  changes(): Change[] {
    return [...this.#changes.values()];
  }

  get size(): number {
    return this.#changes.size;
  }

  /** Keys (`table/id`) of all objects that were changed here. */
  keys(): Iterable<string> {
    return this.#changes.keys();
  }

  get<T extends TableName>(table: T, id: string): Objects[T] | undefined {
    const touched = this.#touchedIn(table);
    return touched.has(id) ? touched.get(id) : this.#base.get(table, id);
  }

  #touchedIn<T extends TableName>(table: T): Map<string, Objects[T] | undefined> {
    let touched = this.#touched.get(table);
    if (!touched) this.#touched.set(table, touched = new Map());
    return touched as Map<string, Objects[T] | undefined>;
  }

  *all<T extends TableName>(table: T): Iterable<Objects[T]> {
    const touched = this.#touchedIn(table);
    for (const object of this.#base.all(table)) {
      const current = touched.has(object.ID) ? touched.get(object.ID) : object;
      if (current) yield current;
    }
    for (const [id, object] of touched) if (object && !this.#base.get(table, id)) yield object;
  }

  count(table: TableName): number {
    let count = this.#base.count(table);
    for (const [id, object] of this.#touchedIn(table)) {
      count += Number(object !== undefined) - Number(this.#base.get(table, id) !== undefined);
    }
    return count;
  }

  byName<T extends TableName>(table: T, name: string): Objects[T] | undefined {
    const folded = name.toLowerCase();
    const id = this.#named.get(`${table}/${folded}`);
    const named = id === undefined ? undefined : this.#changes.get(`${table}/${id}`);
    if (named && named.op !== "remove" && uniqueName(table, named.object) === folded) {
      return named.object as Objects[T];
    }
    const found = this.#base.byName(table, name);
    return found && !this.#changes.has(`${table}/${found.ID}`) ? found : undefined;
  }

  *nodesNamed(name: string): Iterable<Node> {
    const folded = name.toLowerCase();
    const isNamed = (node: Node) => namesOfNode(node).includes(folded);
    yield* this.#current("node", this.#base.nodesNamed(name), isNamed);
  }

  *tasksOfService(serviceId: string): Iterable<Task> {
    const isOfService = (task: Task) => task.ServiceID === serviceId;
    yield* this.#current("task", this.#base.tasksOfService(serviceId), isOfService);
  }

  *tasksOfNode(nodeId: string): Iterable<Task> {
    const isOnNode = (task: Task) => task.NodeID === nodeId;
    yield* this.#current("task", this.#base.tasksOfNode(nodeId), isOnNode);
  }

  waitingTasks(): Iterable<Task> {
    return this.#current("task", this.#base.waitingTasks(), isWaiting);
  }

  attachedTasks(): Iterable<Task> {
    return this.#current("task", this.#base.attachedTasks(), isAttached);
  }

  taskOfContainer(key: string): Task | undefined {
    const touched = this.#touchedIn("task");
    for (const task of touched.values()) if (task && containerKey(task) === key) return task;
    const found = this.#base.taskOfContainer(key);
    return found && !touched.has(found.ID) ? found : undefined;
  }

  /**
   * Applies this transaction's changes to `base`, the result of a query on the base view. Yields
   * the objects of `base` that are unchanged, then the new and changed objects that match the
   * query. `belongs` tests whether an object matches.
   */
  *#current<T extends "node" | "task">(
    table: T,
    base: Iterable<Objects[T]>,
    belongs: (object: Objects[T]) => boolean,
  ): Iterable<Objects[T]> {
    const touched = this.#touchedIn(table);
    for (const object of base) if (!touched.has(object.ID)) yield object;
    for (const object of touched.values()) if (object && belongs(object)) yield object;
  }

  /** @throws FleetError conflict when the id or the unique name is taken. */
  create<T extends TableName>(
    table: T,
    object: Omit<Objects[T], "Version" | "CreatedAt" | "UpdatedAt">,
  ): Objects[T] {
    if (this.get(table, object.ID)) {
      throw new FleetError("conflict", `${table} ${object.ID} already exists`);
    }
    const time = timeText(this.#nowMs);
    const { ID, ...rest } = object as unknown as Objects[TableName];
    const full = { ID, ...rest, Version: { Index: 0 }, CreatedAt: time, UpdatedAt: time };
    this.#checkName(table, full as unknown as Objects[T]);
    this.#record({ op: "create", table, object: full } as unknown as Change);
    return full as unknown as Objects[T];
  }

  /**
   * Replaces the object with the same id. `object.Version` must be the stored one.
   * @throws FleetError not-found, out-of-sequence (another writer was first), conflict (name taken)
   */
  update<T extends TableName>(table: T, object: Objects[T]): Objects[T] {
    const current = this.get(table, object.ID);
    if (!current) throw new FleetError("not-found", `${table} ${object.ID} not found`);
    if (current.Version.Index !== object.Version.Index) {
      throw new FleetError("out-of-sequence", "update out of sequence");
    }
    const full = { ...object, CreatedAt: current.CreatedAt, UpdatedAt: timeText(this.#nowMs) };
    this.#checkName(table, full);
    const earlier = this.#changes.get(`${table}/${object.ID}`);
    const op = earlier?.op === "create" ? "create" : "update";
    this.#record({ op, table, object: full } as unknown as Change);
    return full;
  }

  /** @throws FleetError not-found */
  remove(table: TableName, id: string): void {
    if (!this.get(table, id)) throw new FleetError("not-found", `${table} ${id} not found`);
    const key = `${table}/${id}`;
    if (this.#changes.get(key)?.op === "create") this.#changes.delete(key);
    else this.#changes.set(key, { op: "remove", table, id });
    this.#touchedIn(table).set(id, undefined);
  }

  /** Applies a `Change` by calling `create`, `update` or `remove`. */
  perform(change: Change): void {
    if (change.op === "remove") this.remove(change.table, change.id);
    else if (change.op === "create") this.create(change.table, change.object as Objects["task"]);
    else this.update(change.table, change.object as Objects["task"]);
  }

  /** Adds the changes of a nested transaction that succeeded. */
  absorb(nested: Transaction): void {
    for (const change of nested.changes()) {
      const id = change.op === "remove" ? change.id : change.object.ID;
      const key = `${change.table}/${id}`;
      const created = this.#changes.get(key)?.op === "create";
      if (created && change.op === "remove") {
        this.#changes.delete(key);
        this.#touchedIn(change.table).set(id, undefined);
      } else if (created && change.op === "update") {
        this.#record({ ...change, op: "create" } as Change);
      } else this.#record(change);
    }
  }

  #record(change: Change): void {
    const id = change.op === "remove" ? change.id : change.object.ID;
    // If the object being created already exists in the base view, this transaction must have
    // removed it earlier. Record the removal and creation together as an update.
    const isUpdate = change.op === "create" && this.#base.get(change.table, id) !== undefined;
    const recorded = isUpdate ? { ...change, op: "update" } as Change : change;
    this.#changes.set(`${change.table}/${id}`, recorded);
    this.#touchedIn(change.table).set(id, change.op === "remove" ? undefined : change.object);
    const name = change.op === "remove" ? undefined : uniqueName(change.table, change.object);
    if (name !== undefined) this.#named.set(`${change.table}/${name}`, id);
  }

  #checkName(table: TableName, object: Objects[TableName]): void {
    const name = uniqueName(table, object);
    if (name === undefined) return;
    const holder = this.byName(table, name);
    if (holder && holder.ID !== object.ID) {
      throw new FleetError(
        "conflict",
        `name conflicts with an existing object: ${table} ${name} already exists`,
      );
    }
  }
}
