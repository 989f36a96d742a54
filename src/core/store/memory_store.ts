import { assert } from "../../base/assert.ts";
import type { Node } from "../../model/nodes/node.ts";
import { type Objects, schemasOf, type TableName, tablesIn } from "../../model/objects.ts";
import { indexKeys } from "../../model/relations.ts";
import { containerKey, type Task } from "../../model/tasks/task.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { objectsIn, type Row, RowIndex } from "./rows.ts";
import { SharedParts } from "./shared_parts.ts";

type Stored = Objects[TableName];
type Tables = { [T in TableName]: Map<string, Row<Objects[T]>> };

type Listener = (changes: readonly Applied[], index: number) => void;

/** An object's `Spec.Name` in lower case. It is unique in its table, except among nodes. */
export function uniqueName(table: TableName, object: Stored): string | undefined {
  if (table === "node") return undefined;
  return (object as { Spec?: { Name?: string } }).Spec?.Name?.toLowerCase();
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
  readonly features: View["features"];
  readonly tableNames: readonly TableName[];
  #index = 0;
  readonly #tables = {} as Tables;
  /** For each table, the id of the object with each unique name. */
  readonly #names = new Map<TableName, Map<string, string>>();
  readonly #nodesByName = new RowIndex<Node>();
  readonly #tasksByService = new RowIndex<Task>();
  readonly #tasksByNode = new RowIndex<Task>();
  readonly #waitingTasks = new Set<Row<Task>>();
  readonly #attachedTasks = new Set<Row<Task>>();
  /** The task of each container. If several tasks name the same container, the first task wins. */
  readonly #tasksByContainer = new Map<string, Row<Task>>();
  readonly #byKey = new Map<TableName, RowIndex<Stored>>();
  readonly #shared = new SharedParts();
  readonly #listeners = new Set<Listener>();

  constructor(features: View["features"]) {
    this.features = features;
    this.tableNames = tablesIn(schemasOf(features));
    for (const table of this.tableNames) {
      this.#tables[table] = new Map();
      this.#names.set(table, new Map());
      this.#byKey.set(table, new RowIndex());
    }
  }

  get index(): number {
    return this.#index;
  }

  get<T extends TableName>(table: T, id: string): Objects[T] | undefined {
    return this.#tables[table].get(id)?.object;
  }

  all<T extends TableName>(table: T): Iterable<Objects[T]> {
    return objectsIn(this.#tables[table].values());
  }

  count(table: TableName): number {
    return this.#tables[table].size;
  }

  byName<T extends TableName>(table: T, name: string): Objects[T] | undefined {
    const id = this.#names.get(table)!.get(name.toLowerCase());
    return id === undefined ? undefined : this.get(table, id);
  }

  nodesNamed(name: string): Iterable<Node> {
    return this.#nodesByName.get(name.toLowerCase());
  }

  tasksOfService(serviceId: string): Iterable<Task> {
    return this.#tasksByService.get(serviceId);
  }

  tasksOfNode(nodeId: string): Iterable<Task> {
    return this.#tasksByNode.get(nodeId);
  }

  waitingTasks(): Iterable<Task> {
    return objectsIn(this.#waitingTasks);
  }

  attachedTasks(): Iterable<Task> {
    return objectsIn(this.#attachedTasks);
  }

  taskOfContainer(key: string): Task | undefined {
    return this.#tasksByContainer.get(key)?.object;
  }

  withKey<T extends TableName>(table: T, key: string): Iterable<Objects[T]> {
    return this.#byKey.get(table)!.get(key) as Iterable<Objects[T]>;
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
    for (const listener of this.#listeners) listener(changes, this.#index);
  }

  /** Records that an entry without changes was applied. */
  advance(index: number): void {
    this.#index = Math.max(this.#index, index);
  }

  #applyOne(change: Change, index: number): Applied {
    const { op, table } = change;
    if (op === "remove") return appliedChange(op, table, this.#remove(table, change.id));
    const given = change.object.Version?.Index === index
      ? change.object
      : { ...change.object, Version: { Index: index } } as Stored;
    const row = this.#rowsOf(table).get(given.ID);
    assert(
      (row === undefined) === (op === "create"),
      `${op} of ${table} ${given.ID} that ${row ? "exists" : "does not exist"}`,
    );
    if (!row) return appliedChange(op, table, this.#add(table, given));
    const previous = row.object;
    row.object = this.#withSharedParts(table, given);
    this.#reindex(table, row, previous, row.object);
    return appliedChange(op, table, row.object, previous);
  }

  #rowsOf(table: TableName): Map<string, Row<Stored>> {
    return this.#tables[table];
  }

  #withSharedParts(table: TableName, object: Stored): Stored {
    return table === "task" ? this.#shared.share(object as Task) : object;
  }

  #add(table: TableName, given: Stored): Stored {
    const row = { object: this.#withSharedParts(table, given) };
    this.#rowsOf(table).set(given.ID, row);
    this.#reindex(table, row, undefined, row.object);
    return row.object;
  }

  #remove(table: TableName, id: string): Stored {
    const row = this.#rowsOf(table).get(id);
    assert(row, `removal of unknown ${table} ${id}`);
    this.#rowsOf(table).delete(id);
    this.#reindex(table, row, row.object, undefined);
    return row.object;
  }

  /** Updates the indexes. A new row has no `before`, and a removed one has no `after`. */
  #reindex(table: TableName, row: Row<Stored>, before?: Stored, after?: Stored): void {
    this.#byKey.get(table)!
      .changeKeys(row, before && indexKeys(table, before), after && indexKeys(table, after));
    if (table === "task") this.#reindexTask(row as Row<Task>, before as Task, after as Task);
    else if (table === "node") this.#reindexNode(row as Row<Node>, before as Node, after as Node);
    else this.#reindexName(table, before, after);
  }

  #reindexName(table: TableName, before?: Stored, after?: Stored): void {
    const names = this.#names.get(table)!;
    const oldName = before && uniqueName(table, before);
    if (oldName && names.get(oldName) === before.ID) names.delete(oldName);
    const name = after && uniqueName(table, after);
    if (name) names.set(name, after.ID);
  }

  #reindexNode(row: Row<Node>, before?: Node, after?: Node): void {
    this.#nodesByName.changeKeys(row, before && namesOfNode(before), after && namesOfNode(after));
  }

  #reindexTask(row: Row<Task>, before?: Task, after?: Task): void {
    this.#tasksByService.changeKey(row, before?.ServiceID, after?.ServiceID);
    this.#tasksByNode.changeKey(row, before?.NodeID, after?.NodeID);
    if (after && isWaiting(after)) this.#waitingTasks.add(row);
    else if (before && isWaiting(before)) this.#waitingTasks.delete(row);
    if (after && isAttached(after)) this.#attachedTasks.add(row);
    else if (before && isAttached(before)) this.#attachedTasks.delete(row);
    const owners = this.#tasksByContainer;
    const oldKey = before && containerKey(before);
    const key = after && containerKey(after);
    if (oldKey && oldKey !== key && owners.get(oldKey) === row) owners.delete(oldKey);
    if (key && !owners.has(key)) owners.set(key, row);
  }

  /**
   * Calls `listener` after every applied entry and every restore. With `tables`, calls it only if
   * one of these tables has changed; it still gets all changes. Returns a function that
   * unsubscribes the listener.
   */
  onApply(listener: Listener, tables?: readonly TableName[]): () => void {
    const listening: Listener = (changes, index) => {
      if (!tables || changes.some(({ table }) => tables.includes(table))) listener(changes, index);
    };
    this.#listeners.add(listening);
    return () => this.#listeners.delete(listening);
  }

  /** All current objects by table. Cheap, because the objects are shared, not copied. */
  capture(): { index: number; tables: { [T in TableName]: Objects[T][] } } {
    const tables = Object.fromEntries(
      this.tableNames.map((table) => [table, [...this.all(table)]]),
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
    for (const table of this.tableNames) {
      const before = new Map([...this.all(table)].map((object) => [object.ID, object]));
      const kept = new Set(tables[table].map(({ ID }) => ID));
      for (const object of before.values()) {
        this.#remove(table, object.ID);
        if (!kept.has(object.ID)) applied.push(appliedChange("remove", table, object));
      }
      for (const given of tables[table]) {
        const object = this.#add(table, given);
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
export function appliedChange(
  op: Applied["op"],
  table: TableName,
  object: Stored,
  previous?: Stored,
): Applied {
  return (previous ? { op, table, object, previous } : { op, table, object }) as Applied;
}
