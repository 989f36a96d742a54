import { type Operation, type Output, perform } from "./machine.ts";

/** An operation of a client, from its call to its return. */
export interface HistoryEvent {
  readonly client: number;
  readonly op: Operation;
  /** The call's sequence number in the global order of all calls and returns. */
  readonly call: number;
  /**
   * The return's sequence number in the global order of all calls and returns. `Infinity` if the
   * client never learned the outcome: the operation may have happened, may never happen, or may
   * happen later.
   */
  readonly return: number;
  /** Undefined when the outcome is unknown. */
  readonly output: Output | undefined;
}

export type Verdict =
  | { readonly kind: "linearizable" }
  /** The operations on `key`, listed in `events`, have no valid linearization. */
  | { readonly kind: "violation"; readonly key: string; readonly events: readonly HistoryEvent[] }
  /** For these keys, the search gave up because there were too many operation orders to try. */
  | { readonly kind: "undecided"; readonly keys: readonly string[] };

/**
 * Maximum number of search steps per key. A key needs only a few hundred steps if few of its
 * operations have an unknown outcome.
 */
const MAX_STEPS = 300_000;

/**
 * Decides whether a history is linearizable (Herlihy and Wing): could it have come from a single
 * copy of the data, running one operation at a time? Uses Wing and Gong's search with Lowe's
 * memoization. Checking each key separately is enough, because linearizability is compositional.
 */
export function checkHistory(events: readonly HistoryEvent[]): Verdict {
  const byKey = new Map<string, HistoryEvent[]>();
  for (const event of events) {
    const list = byKey.get(event.op.key);
    if (list) list.push(event);
    else byKey.set(event.op.key, [event]);
  }
  const undecided: string[] = [];
  for (const [key, list] of byKey) {
    const result = checkKey(list);
    if (result === false) return { kind: "violation", key, events: list };
    if (result === undefined) undecided.push(key);
  }
  return undecided.length > 0 ? { kind: "undecided", keys: undecided } : { kind: "linearizable" };
}

/**
 * A node in the linked list of operations that are not linearized yet. Each node represents either
 * the call or the return of an operation.
 */
interface Node {
  readonly event: HistoryEvent;
  readonly bit: number;
  /** For a call node, the matching return node. Undefined for a return node. */
  readonly match: Node | undefined;
  previous: Node | undefined;
  next: Node | undefined;
}

/** Whether a key's events are linearizable; undefined if the search hit its step limit. */
function checkKey(events: readonly HistoryEvent[]): boolean | undefined {
  const head = buildList(events);
  const done = new Uint32Array((events.length + 31) >> 5);
  const seen = new Set<string>();
  const stack: { node: Node; state: string }[] = [];
  let state = "";
  let node = head.next;
  for (let steps = 0; head.next !== undefined; steps++) {
    if (steps > MAX_STEPS) return undefined;
    if (node?.match !== undefined) {
      const result = perform(state, node.event.op);
      const fits = node.event.output === undefined || node.event.output === result.output;
      if (fits && remember(seen, done, node.bit, result.state)) {
        stack.push({ node, state });
        state = result.state;
        done[node.bit >> 5]! |= 1 << (node.bit & 31);
        lift(node);
        node = head.next;
      } else {
        node = node.next;
      }
      continue;
    }
    // Backtrack: the search has reached either the end of the list, or the return of an operation
    // that is not linearized yet.
    const last = stack.pop();
    if (last === undefined) return false;
    state = last.state;
    done[last.node.bit >> 5]! &= ~(1 << (last.node.bit & 31));
    unlift(last.node);
    node = last.node.next;
  }
  return true;
}

/**
 * Adds a search position to `seen`, and returns true if it is new. A position consists of `state`
 * and the set of linearized operations (`done` plus `bit`).
 */
function remember(seen: Set<string>, done: Uint32Array, bit: number, state: string): boolean {
  done[bit >> 5]! |= 1 << (bit & 31);
  const key = `${done.join(",")}|${state}`;
  done[bit >> 5]! &= ~(1 << (bit & 31));
  if (seen.has(key)) return false;
  seen.add(key);
  return true;
}

function buildList(events: readonly HistoryEvent[]): Node {
  const points: { at: number; node: Node }[] = [];
  events.forEach((event, bit) => {
    const end: Node = { event, bit, match: undefined, previous: undefined, next: undefined };
    const begin: Node = { event, bit, match: end, previous: undefined, next: undefined };
    points.push({ at: event.call, node: begin }, { at: event.return, node: end });
  });
  // Compare for equality first: two unknown outcomes are both at `Infinity`, and their difference
  // would be NaN.
  points.sort((a, b) => a.at === b.at ? 0 : a.at - b.at);
  const head: Node = {
    event: events[0]!,
    bit: -1,
    match: undefined,
    previous: undefined,
    next: undefined,
  };
  let last = head;
  for (const { node } of points) {
    last.next = node;
    node.previous = last;
    last = node;
  }
  return head;
}

/** Takes a call and its return out of the list. */
function lift(node: Node): void {
  for (const each of [node, node.match!]) {
    each.previous!.next = each.next;
    if (each.next) each.next.previous = each.previous;
  }
}

/** Puts a call and its return back into the list. */
function unlift(node: Node): void {
  for (const each of [node.match!, node]) {
    each.previous!.next = each;
    if (each.next) each.next.previous = each;
  }
}
