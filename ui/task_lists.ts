import type { TaskRow } from "@/src/api/ui/rows.ts";

type Lists = Map<string, readonly TaskRow[]>;

/** A task before and after a change; undefined where the task does not exist. */
export type TaskChange = readonly [last: TaskRow | undefined, now: TaskRow | undefined];

/**
 * Sorted lists of tasks, grouped by node and by service. Unchanged lists keep their object
 * identity.
 */
export class TaskLists {
  /** Tasks without a node are under "". */
  readonly byNode: Lists = new Map();
  readonly byService: Lists = new Map();

  reset(tasks: Iterable<TaskRow>): void {
    this.byNode.clear();
    this.byService.clear();
    this.apply([...tasks].map((task) => [undefined, task]));
  }

  apply(changes: readonly TaskChange[]): void {
    // Fast path for the most common change: if a task keeps its position, replace it in place
    // without sorting again.
    const isInPlace = ([last, now]: TaskChange) =>
      last !== undefined && now !== undefined && last.node === now.node &&
      last.service === now.service && byPlace(last, now) === 0;
    const { stay = [], move = [] } = Object.groupBy(
      changes,
      (change) => isInPlace(change) ? "stay" : "move",
    );
    const gone = new Set(move.map(([last]) => last));
    for (const [lists, key] of [[this.byNode, "node"], [this.byService, "service"]] as const) {
      const copies = new Map<string, TaskRow[]>();
      const copyOf = (name: string) => {
        const known = copies.get(name);
        if (known) return known;
        const copy = lists.get(name)?.slice() ?? [];
        copies.set(name, copy);
        lists.set(name, copy);
        return copy;
      };
      for (const [last, now] of stay) {
        const list = copyOf(now![key]);
        list[placeIn(list, last!)] = now!;
      }
      const moved = new Set(move.flatMap(([last, now]) => [last, now]).map((task) => task?.[key]));
      for (const name of moved) {
        if (name !== undefined) lists.set(name, copyOf(name).filter((task) => !gone.has(task)));
      }
      for (const [, now] of move) if (now) (lists.get(now[key]) as TaskRow[]).push(now);
      for (const name of moved) {
        if (name === undefined) continue;
        const list = lists.get(name) as TaskRow[];
        if (list.length === 0) lists.delete(name);
        else list.sort(byPlace);
      }
    }
  }
}

/** The index of a task in a sorted list that contains it. */
function placeIn(list: readonly TaskRow[], task: TaskRow): number {
  let [from, to] = [0, list.length - 1];
  while (from < to) {
    const middle = (from + to) >> 1;
    if (byPlace(list[middle]!, task) < 0) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** Sorts by service, then by slot, with the newest task of a slot first. */
function byPlace(a: TaskRow, b: TaskRow): number {
  return (a.serviceName < b.serviceName ? -1 : a.serviceName > b.serviceName ? 1 : 0) ||
    a.slot - b.slot || b.created - a.created || (a.id < b.id ? -1 : a.id > b.id ? 1 : 0);
}
