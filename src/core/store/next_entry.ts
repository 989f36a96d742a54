import type { Objects, TableName } from "../../model/objects.ts";
import { compareStates } from "../../model/tasks/task_state.ts";
import type { Applied, Change, View } from "../../model/view.ts";
import { decodeChanges, encodeChanges } from "./codec.ts";
import { appliedChange } from "./memory_store.ts";
import { Transaction } from "./transaction.ts";

/**
 * An entry of the log before it is proposed, to which further steps can be added. Its `view` is the
 * store as it will be once the entry is applied: with decoded objects, and their new versions.
 */
export class NextEntry {
  readonly #tx: Transaction;
  readonly #applied: Applied[] = [];
  /** The last change of each object, by {@link keyOf}. */
  readonly #last = new Map<string, Change>();

  /** @param written the encoded changes with which the entry begins */
  constructor(store: View, nowMs: number, written: Uint8Array) {
    this.#tx = new Transaction(store, nowMs);
    this.#apply(written);
  }

  get view(): View {
    return this.#tx;
  }

  get nowMs(): number {
    return this.#tx.nowMs;
  }

  /** The changes of all steps in their order, as if each step had its own entry. */
  get applied(): readonly Applied[] {
    return this.#applied;
  }

  /**
   * Adds a step, unless it would hide an earlier change that watchers must see.
   * @throws FleetError as {@link Transaction.perform} does; invalid if the step is too large
   */
  maybeAdd(changes: readonly Change[]): boolean {
    if (!changes.every((change) => mayReplace(this.#last.get(keyOf(change)), change))) return false;
    const step = new Transaction(this.#tx, this.#tx.nowMs);
    for (const change of changes) step.perform(change);
    this.#apply(encodeChanges(step.changes(), step.features));
    return true;
  }

  /** One change for each object. New networks come first, because addresses refer to them. */
  changes(): Change[] {
    const isNewNetwork = ({ op, table }: Change) => op === "create" && table === "network";
    const changes = this.#tx.changes();
    return [...changes.filter(isNewNetwork), ...changes.filter((change) => !isNewNetwork(change))];
  }

  #apply(encoded: Uint8Array): void {
    const tx = this.#tx;
    for (const decoded of decodeChanges(encoded, tx.features)) {
      const change = withVersion(decoded, tx.index + 1);
      const { op, table } = change;
      const before = tx.get(table, idOf(change));
      const applied = op === "remove"
        ? appliedChange(op, table, before!)
        : appliedChange(op, table, change.object, before);
      this.#applied.push(applied);
      this.#last.set(keyOf(change), change);
      tx.assume(change);
    }
  }
}

const idOf = (change: Change): string => change.op === "remove" ? change.id : change.object.ID;
const keyOf = (change: Change): string => `${change.table} ${idOf(change)}`;

function withVersion(change: Change, Index: number): Change {
  if (change.op === "remove") return change;
  const object: Objects[TableName] = { ...change.object, Version: { Index } };
  return { ...change, object } as Change;
}

/**
 * Whether watchers may see `later` in place of both changes. The history, the events and the alerts
 * count each start and end of a task, and each step of a job.
 */
function mayReplace(earlier: Change | undefined, later: Change): boolean {
  if (!earlier) return true;
  if (earlier.op === "remove") return false;
  if (later.table === "task") return isBeforeItsNode(earlier) && isBeforeItsNode(later);
  return later.op === "update" && (later.table === "service" || later.table === "network");
}

/** Whether the change leaves a task in a state that its node has not reported. */
function isBeforeItsNode(change: Change): boolean {
  if (change.op === "remove" || change.table !== "task") return true;
  return compareStates(change.object.Status.State, "assigned") <= 0;
}

/** The change that takes `change` back. */
export function oppositeOf({ op, table, object, previous }: Applied): Applied {
  if (op === "update") return appliedChange(op, table, previous!, object);
  return appliedChange(op === "create" ? "remove" : "create", table, object);
}
