import { assert } from "../../base/assert.ts";
import type { Node } from "../../model/node.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import { TABLES } from "../../model/objects.ts";
import { indexKeys } from "../../model/relations.ts";
import { containerKey } from "../../model/task.ts";
import { compareStates } from "../../model/task_state.ts";
import type { Task } from "../../model/task.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { SharedParts } from "./shared_parts.ts";

type Tables = { [T in TableName]: Map<string, Objects[T]> };

type Listener = (changes: readonly Applied[], index: number) => void;

/** One bit for each table, so that a number stands for a set of tables. */
const BITS: ReadonlyMap<TableName, number> = new Map(TABLES.map((table, at) => [table, 1 << at]));
/** Set for every entry, also for one that changes no table. */
const ANY_ENTRY = 1 << TABLES.length;

/** Tables whose objects have a name that is unique in the cluster. */
const NAMED: ReadonlySet<TableName> = new Set([
  "service",
  "network",
  "secret",
  "config",
  "cluster",
  "repo",
  "certificate",
  "user",
]);

/** The object's unique name in lower case; undefined for tables whose names may repeat. */
export function uniqueName(table: TableName, object: Objects[TableName]): string | undefined {
  if (!NAMED.has(table)) return undefined;
  return (object as Objects["service"]).Spec.Name?.toLowerCase();
}

export const isWaiting = ({ Status }: Task) => compareStates(Status.State, "assigned") < 0;
export const isAttached = ({ NetworksAttachments }: Task) => NetworksAttachments !== undefined;

/**
 * The names by which users can refer to a node, in lower case: its configured name and its host
 * name.
 */
export function namesOfNode({ Spec, Description }: Node): string[] {
  const names = [Spec.Name, Description?.Hostname].flatMap((name) => name?.toLowerCase() ?? []);
  return names[0] === names[1] ? names.slice(1) : names;
}

/**
 * The replicated tables in memory. Objects are never changed in place, so readers may keep them.
 * Only {@link apply} and {@link restore} write objects. Every replica calls `apply` with identical
 * entries, in log order.
 */
export class MemoryStore implements View {
  #index = 0;
  readonly #tables: Tables;
  /** For each table, the id of the object with each unique name. */
  readonly #names = new Map(TABLES.map((table) => [table, new Map<string, string>()]));
  readonly #nodesByName = new Map<string, Map<string, Node>>();
  readonly #tasksByService = new Map<string, Map<string, Task>>();
  readonly #tasksByNode = new Map<string, Map<string, Task>>();
  readonly #waitingTasks = new Map<string, Task>();
  readonly #attachedTasks = new Map<string, Task>();
  /** Task id of each container. If several tasks name the same container, the first task wins. */
  readonly #tasksByContainer = new Map<string, string>();
  readonly #byKey = new Map<TableName, Index<Objects[TableName]>>(
    TABLES.map((table) => [table, new Map()]),
  );
  readonly #shared = new SharedParts();
  /** Each listener with the bits of the tables that it follows. */
  readonly #listeners = new Set<{ readonly listener: Listener; readonly bits: number }>();

  constructor() {
    this.#tables = Object.fromEntries(TABLES.map((table) => [table, new Map()])) as Tables;
  }

  get index(): number {
    return this.#index;
  }

  get<T extends TableName>(table: T, id: string): Objects[T] | undefined {
    return this.#tables[table].get(id);
  }

  all<T extends TableName>(table: T): Iterable<Objects[T]> {
    return this.#tables[table].values();
  }

  count(table: TableName): number {
    return this.#tables[table].size;
  }

  byName<T extends TableName>(table: T, name: string): Objects[T] | undefined {
    const id = this.#names.get(table)!.get(name.toLowerCase());
    return id === undefined ? undefined : this.get(table, id);
  }

  nodesNamed(name: string): Iterable<Node> {
    return this.#nodesByName.get(name.toLowerCase())?.values() ?? [];
  }

  tasksOfService(serviceId: string): Iterable<Task> {
    return this.#tasksByService.get(serviceId)?.values() ?? [];
  }

  tasksOfNode(nodeId: string): Iterable<Task> {
    return this.#tasksByNode.get(nodeId)?.values() ?? [];
  }

  waitingTasks(): Iterable<Task> {
    return this.#waitingTasks.values();
  }

  attachedTasks(): Iterable<Task> {
    return this.#attachedTasks.values();
  }

  taskOfContainer(key: string): Task | undefined {
    const id = this.#tasksByContainer.get(key);
    return id === undefined ? undefined : this.get("task", id);
  }

  withKey<T extends TableName>(table: T, key: string): Iterable<Objects[T]> {
    return (this.#byKey.get(table) as Index<Objects[T]>).get(key)?.values() ?? [];
  }

  keysIn(table: TableName): Iterable<string> {
    return this.#byKey.get(table)!.keys();
  }

  /**
   * Applies one committed entry. Its changes were checked when they were proposed, so a conflict
   * with the current state is a bug.
   */
  apply(index: number, changes: readonly Change[]): void {
    assert(index > this.#index, `entry ${index} applied after ${this.#index}`);
    this.#index = index;
    this.#tell(changes.map((change) => this.#applyOne(change, index)));
  }

  #tell(changes: readonly Applied[]): void {
    let changed = ANY_ENTRY;
    for (const { table } of changes) changed |= BITS.get(table)!;
    for (const { listener, bits } of this.#listeners) {
      if ((bits & changed) !== 0) listener(changes, this.#index);
    }
  }

  /** Records that an entry without changes was applied. */
  advance(index: number): void {
    this.#index = Math.max(this.#index, index);
  }

  #applyOne(change: Change, index: number): Applied {
    if (change.op === "remove") {
      const object = this.get(change.table, change.id);
      assert(object, `removal of unknown ${change.table} ${change.id}`);
      this.#unlink(change.table, object);
      return appliedChange("remove", change.table, object);
    }
    const given = change.object.Version?.Index === index
      ? change.object
      : { ...change.object, Version: { Index: index } } as Objects[TableName];
    const previous = this.get(change.table, given.ID);
    assert(
      (previous === undefined) === (change.op === "create"),
      `${change.op} of ${change.table} ${given.ID} that ${previous ? "exists" : "does not exist"}`,
    );
    if (previous) this.#unlink(change.table, previous, given);
    const object = this.#link(change.table, given);
    return appliedChange(change.op, change.table, object, previous);
  }

  #link(table: TableName, given: Objects[TableName]): Objects[TableName] {
    const object = table === "task" ? this.#shared.share(given as Task) : given;
    (this.#tables[table] as Map<string, unknown>).set(object.ID, object);
    const name = uniqueName(table, object);
    if (name) this.#names.get(table)!.set(name, object.ID);
    for (const key of indexKeys(table, object)) put(this.#byKey.get(table)!, key, object);
    if (table === "node") {
      const node = object as Node;
      for (const key of namesOfNode(node)) put(this.#nodesByName, key, node);
    }
    if (table !== "task") return object;
    const task = object as Task;
    if (task.ServiceID) put(this.#tasksByService, task.ServiceID, task);
    if (task.NodeID) put(this.#tasksByNode, task.NodeID, task);
    if (isWaiting(task)) this.#waitingTasks.set(task.ID, task);
    if (isAttached(task)) this.#attachedTasks.set(task.ID, task);
    const container = containerKey(task);
    if (container && !this.#tasksByContainer.has(container)) {
      this.#tasksByContainer.set(container, task.ID);
    }
    return object;
  }

  /**
   * Removes `object` from its table and the indexes. In an update, `successor` is the object's new
   * version. Table and index entries that `successor` is about to overwrite are left in place.
   */
  #unlink(table: TableName, object: Objects[TableName], successor?: Objects[TableName]): void {
    if (!successor) this.#tables[table].delete(object.ID);
    const name = uniqueName(table, object);
    const names = this.#names.get(table)!;
    if (name && names.get(name) === object.ID) names.delete(name);
    const keys = indexKeys(table, object);
    if (keys.length > 0) {
      const kept = new Set(successor && indexKeys(table, successor));
      for (const key of keys) if (!kept.has(key)) drop(this.#byKey.get(table)!, key, object);
    }
    if (table === "node") {
      const node = object as Node;
      for (const key of namesOfNode(node)) drop(this.#nodesByName, key, node);
    }
    if (table !== "task") return;
    const task = object as Task;
    const next = successor as Task | undefined;
    if (task.ServiceID && task.ServiceID !== next?.ServiceID) {
      drop(this.#tasksByService, task.ServiceID, task);
    }
    if (task.NodeID && task.NodeID !== next?.NodeID) drop(this.#tasksByNode, task.NodeID, task);
    if (!next || !isWaiting(next)) this.#waitingTasks.delete(task.ID);
    if (!next || !isAttached(next)) this.#attachedTasks.delete(task.ID);
    const container = containerKey(task);
    if (container && this.#tasksByContainer.get(container) === task.ID) {
      this.#tasksByContainer.delete(container);
    }
  }

  /**
   * Calls `listener` after every applied entry and every restore. With `tables`, calls it only if
   * one of these tables has changed; it still gets all changes. Returns a function that
   * unsubscribes the listener.
   */
  onApply(listener: Listener, tables?: readonly TableName[]): () => void {
    const bits = tables?.reduce((sum, table) => sum | BITS.get(table)!, 0) ?? ANY_ENTRY;
    const listening = { listener, bits };
    this.#listeners.add(listening);
    return () => this.#listeners.delete(listening);
  }

  /** All current objects by table. Cheap, because the objects are shared, not copied. */
  capture(): { index: number; tables: { [T in TableName]: Objects[T][] } } {
    const tables = Object.fromEntries(
      TABLES.map((table) => [table, [...this.#tables[table].values()]]),
    ) as { [T in TableName]: Objects[T][] };
    return { index: this.#index, tables };
  }

  /**
   * Replaces all tables with a snapshot, for example when this manager has missed log entries.
   * Listeners only receive the differences, so an object that still exists is never reported as
   * removed.
   */
  restore(index: number, tables: { [T in TableName]: readonly Objects[T][] }): void {
    const applied: Applied[] = [];
    for (const table of TABLES) {
      const before = new Map<string, Objects[TableName]>(this.#tables[table]);
      const kept = new Set(tables[table].map(({ ID }) => ID));
      for (const object of before.values()) {
        this.#unlink(table, object);
        if (!kept.has(object.ID)) applied.push(appliedChange("remove", table, object));
      }
      for (const given of tables[table]) {
        const object = this.#link(table, given);
        const previous = before.get(object.ID);
        if (!previous) applied.push(appliedChange("create", table, object));
        else if (previous.Version.Index !== object.Version.Index) {
          applied.push(appliedChange("update", table, object, previous));
        }
      }
    }
    this.#index = index;
    this.#tell(applied);
  }
}

/**
 * Describes a change for listeners. This needs a cast, because the compiler cannot see that the
 * objects belong to the table.
 */
function appliedChange(
  op: Applied["op"],
  table: TableName,
  object: Objects[TableName],
  previous?: Objects[TableName],
): Applied {
  return (previous ? { op, table, object, previous } : { op, table, object }) as Applied;
}

type Index<T> = Map<string, Map<string, T>>;

function put<T extends { readonly ID: string }>(index: Index<T>, key: string, object: T): void {
  const objects = index.get(key);
  if (objects) objects.set(object.ID, object);
  else index.set(key, new Map([[object.ID, object]]));
}

function drop<T extends { readonly ID: string }>(index: Index<T>, key: string, object: T): void {
  const objects = index.get(key);
  objects?.delete(object.ID);
  if (objects?.size === 0) index.delete(key);
}
