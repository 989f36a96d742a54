import { FleetError } from "../../base/errors.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { Objects, TableName } from "../../model/objects.ts";
import { indexKeys } from "../../model/relations.ts";
import { containerKey, type Task } from "../../model/tasks/task.ts";
import { timeText } from "../../model/meta.ts";
import type { Change, View } from "../../model/view.ts";
import { isAttached, isWaiting, namesOfNode, uniqueName } from "./memory_store.ts";

/** The change of one object. A later change of the object keeps the place of the first. */
interface Slot {
  change: Change;
}

/** What a transaction has done to one table. */
interface Touched {
  readonly slots: Map<string, Slot>;
  /** The id of the object that was last given each name. It may have been renamed since. */
  named?: Map<string, string>;
  /** The ids of the objects that have had each of the {@link aliasesOf}. */
  aliased?: Map<string, string[]>;
}

/** What else an object is looked up by: a node's names, or a task's container. */
function aliasesOf(change: Change): readonly string[] | undefined {
  if (change.op === "remove") return undefined;
  if (change.table === "node") return namesOfNode(change.object);
  const container = change.table === "task" ? containerKey(change.object) : undefined;
  return container ? [container] : undefined;
}

const UNTOUCHED: ReadonlyMap<string, Slot> = new Map();

/** The object after the change; undefined if it was removed. */
function objectIn<T extends TableName>({ change }: Slot): Objects[T] | undefined {
  return change.op === "remove" ? undefined : change.object as Objects[T];
}

function idIn(change: Change): string {
  return change.op === "remove" ? change.id : change.object.ID;
}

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
  /** In the order in which the objects were first changed. */
  readonly #slots: Slot[] = [];
  readonly #touched = new Map<TableName, Touched>();

  constructor(base: View, nowMs: number) {
    this.#base = base;
    this.#nowMs = nowMs;
  }

  get index(): number {
    return this.#base.index;
  }

  get features(): View["features"] {
    return this.#base.features;
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The changes, one per object, in the order in which the objects were first changed. */
  changes(): Change[] {
    return this.#slots.map(({ change }) => change);
  }

  get size(): number {
    return this.#slots.length;
  }

  /** Whether both transactions have changed the same object. */
  overlaps(other: Transaction): boolean {
    return other.#slots.some(({ change }) => this.#slotsOf(change.table).has(idIn(change)));
  }

  get<T extends TableName>(table: T, id: string): Objects[T] | undefined {
    const slot = this.#slotsOf(table).get(id);
    return slot ? objectIn<T>(slot) : this.#base.get(table, id);
  }

  #slotsOf(table: TableName): ReadonlyMap<string, Slot> {
    return this.#touched.get(table)?.slots ?? UNTOUCHED;
  }

  /** The table's record, made if necessary. Generators use it, so that they see later changes. */
  #touch(table: TableName): Touched {
    let touched = this.#touched.get(table);
    if (!touched) this.#touched.set(table, touched = { slots: new Map() });
    return touched;
  }

  *all<T extends TableName>(table: T): Iterable<Objects[T]> {
    const { slots } = this.#touch(table);
    for (const object of this.#base.all(table)) {
      const slot = slots.get(object.ID);
      const current = slot ? objectIn<T>(slot) : object;
      if (current) yield current;
    }
    for (const { change } of slots.values()) {
      if (change.op === "create") yield change.object as Objects[T];
    }
  }

  count(table: TableName): number {
    let count = this.#base.count(table);
    for (const { change: { op } } of this.#slotsOf(table).values()) {
      count += Number(op === "create") - Number(op === "remove");
    }
    return count;
  }

  byName<T extends TableName>(table: T, name: string): Objects[T] | undefined {
    const touched = this.#touched.get(table);
    if (!touched) return this.#base.byName(table, name);
    const folded = name.toLowerCase();
    const id = touched.named?.get(folded);
    const slot = id === undefined ? undefined : touched.slots.get(id);
    const named = slot && objectIn<T>(slot);
    if (named && uniqueName(table, named) === folded) return named;
    const found = this.#base.byName(table, name);
    return found && !touched.slots.has(found.ID) ? found : undefined;
  }

  *nodesNamed(name: string): Iterable<Node> {
    const { slots } = this.#touch("node");
    for (const node of this.#base.nodesNamed(name)) if (!slots.has(node.ID)) yield node;
    yield* this.#changedWithAlias("node", name.toLowerCase());
  }

  #changedWithAlias<T extends "node" | "task">(table: T, alias: string): Objects[T][] {
    const touched = this.#touched.get(table);
    return (touched?.aliased?.get(alias) ?? []).flatMap((id) => {
      const slot = touched!.slots.get(id);
      return slot && aliasesOf(slot.change)?.includes(alias) ? [objectIn<T>(slot)!] : [];
    });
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

  withKey<T extends TableName>(table: T, key: string): Iterable<Objects[T]> {
    const hasKey = (object: Objects[T]) => indexKeys(table, object).includes(key);
    return this.#current(table, this.#base.withKey(table, key), hasKey);
  }

  keysIn(table: TableName): Iterable<string> {
    const changed = [...this.#slotsOf(table).values()].flatMap((slot) => objectIn(slot) ?? []);
    return new Set([
      ...this.#base.keysIn(table),
      ...changed.flatMap((one) => indexKeys(table, one)),
    ]);
  }

  taskOfContainer(key: string): Task | undefined {
    const [changed] = this.#changedWithAlias("task", key);
    if (changed) return changed;
    const found = this.#base.taskOfContainer(key);
    return found && !this.#slotsOf("task").has(found.ID) ? found : undefined;
  }

  /**
   * Applies this transaction's changes to `base`, the result of a query on the base view. Yields
   * the objects of `base` that are unchanged, then the new and changed objects that match the
   * query. `belongs` tests whether an object matches.
   */
  *#current<T extends TableName>(
    table: T,
    base: Iterable<Objects[T]>,
    belongs: (object: Objects[T]) => boolean,
  ): Iterable<Objects[T]> {
    const { slots } = this.#touch(table);
    for (const object of base) if (!slots.has(object.ID)) yield object;
    for (const slot of slots.values()) {
      const object = objectIn<T>(slot);
      if (object && belongs(object)) yield object;
    }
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
    const stamps = { Version: { Index: 0 }, CreatedAt: time, UpdatedAt: time };
    const full = Object.assign({ ID: object.ID }, object, stamps) as unknown as Objects[T];
    this.#checkName(table, full);
    this.#record({ op: "create", table, object: full } as Change);
    return full;
  }

  /**
   * Replaces the object with the same id. `object.Version` must be the stored one.
   * @throws FleetError not-found, out-of-sequence (another writer was first), conflict (name taken)
   */
  update<T extends TableName>(table: T, object: Objects[T], createdAt?: string): Objects[T] {
    const current = this.get(table, object.ID);
    if (!current) throw new FleetError("not-found", `${table} ${object.ID} not found`);
    if (current.Version.Index !== object.Version.Index) {
      throw new FleetError("out-of-sequence", "update out of sequence");
    }
    const CreatedAt = createdAt ?? current.CreatedAt;
    const full = { ...object, CreatedAt, UpdatedAt: timeText(this.#nowMs) };
    this.#checkName(table, full);
    this.#record({ op: "update", table, object: full } as unknown as Change);
    return full;
  }

  /** @throws FleetError not-found */
  remove(table: TableName, id: string): void {
    if (!this.get(table, id)) throw new FleetError("not-found", `${table} ${id} not found`);
    this.#record({ op: "remove", table, id });
  }

  /** Applies a `Change` by calling `create`, `update` or `remove`. */
  perform(change: Change): void {
    if (change.op === "remove") this.remove(change.table, change.id);
    else if (change.op === "create") this.create(change.table, change.object as Objects["task"]);
    else this.update(change.table, change.object as Objects["task"], change.createdAt);
  }

  /** Adds the changes of a nested transaction that succeeded. */
  absorb(nested: Transaction): void {
    for (const { change } of nested.#slots) this.#record(change);
  }

  /** Adds a change as it is. Another transaction has checked it. */
  assume(change: Change): void {
    this.#record(change);
  }

  /** Records `change`, combined with an earlier change of the same object. */
  #record(change: Change): void {
    const id = idIn(change);
    const touched = this.#touch(change.table);
    const slot = touched.slots.get(id);
    const wasCreated = slot?.change.op === "create";
    if (!slot) {
      const added = { change };
      touched.slots.set(id, added);
      this.#slots.push(added);
    } else if (change.op !== "remove") {
      // An object that was removed and is created again is an update for the base view.
      slot.change = { ...change, op: wasCreated ? "create" : "update" } as Change;
    } else if (wasCreated) {
      touched.slots.delete(id);
      this.#slots.splice(this.#slots.lastIndexOf(slot), 1);
    } else slot.change = change;
    const name = change.op === "remove" ? undefined : uniqueName(change.table, change.object);
    if (name !== undefined) (touched.named ??= new Map()).set(name, id);
    for (const alias of aliasesOf(change) ?? []) {
      const ids = (touched.aliased ??= new Map<string, string[]>()).get(alias);
      if (!ids) touched.aliased.set(alias, [id]);
      else if (!ids.includes(id)) ids.push(id);
    }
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
