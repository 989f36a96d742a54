import { MANY_FAILURES, type NodeInfo } from "./node_info.ts";

/** A node as a candidate for the tasks of one service. */
export interface Candidate {
  readonly info: NodeInfo;
  /**
   * The node's position when all nodes are sorted by id. It is the final tie-breaker, which makes
   * placement deterministic.
   */
  readonly order: number;
  /** Number of recent task failures on this node, for this version of the service's spec. */
  readonly failures: number;
  /** The number of this service's tasks on the node, and the number of all tasks on the node. */
  ofService: number;
  total: number;
  /** Index in the heap; -1 when the node cannot take a task. */
  position: number;
}

/**
 * True if `a` is a better node than `b`, by SwarmKit's criteria. In order of priority:
 * 1. If the service has failed at least {@link MANY_FAILURES} times on either node, the node with
 *    fewer failures wins.
 * 2. The node with fewer tasks of the service wins.
 * 3. The node with fewer tasks in total wins.
 * 4. The node with fewer recent failures wins.
 */
export function isBetter(a: Candidate, b: Candidate): boolean {
  const penaltyA = a.failures >= MANY_FAILURES ? a.failures : 0;
  const penaltyB = b.failures >= MANY_FAILURES ? b.failures : 0;
  if (penaltyA !== penaltyB) return penaltyA < penaltyB;
  if (a.ofService !== b.ofService) return a.ofService < b.ofService;
  if (a.total !== b.total) return a.total < b.total;
  if (a.failures !== b.failures) return a.failures < b.failures;
  return a.order < b.order;
}

/**
 * A heap of candidates with the best on top. Each candidate stores its `position`, so that the heap
 * can move it when its load changes.
 */
export class NodeHeap {
  readonly #items: Candidate[] = [];

  get best(): Candidate | undefined {
    return this.#items[0];
  }

  add(item: Candidate): void {
    item.position = this.#items.length;
    this.#items.push(item);
    this.#up(item.position);
  }

  remove(item: Candidate): void {
    const { position } = item;
    const last = this.#items.pop()!;
    item.position = -1;
    if (last === item) return;
    this.#put(last, position);
    this.moved(last);
  }

  /** Restores the order after a candidate's load changed. */
  moved(item: Candidate): void {
    this.#up(item.position);
    this.#down(item.position);
  }

  #put(item: Candidate, position: number): void {
    this.#items[position] = item;
    item.position = position;
  }

  #up(from: number): void {
    const item = this.#items[from]!;
    let position = from;
    while (position > 0) {
      const above = (position - 1) >> 1;
      const parent = this.#items[above]!;
      if (!isBetter(item, parent)) break;
      this.#put(parent, position);
      position = above;
    }
    this.#put(item, position);
  }

  #down(from: number): void {
    const items = this.#items;
    const item = items[from]!;
    let position = from;
    for (;;) {
      let below = 2 * position + 1;
      if (below >= items.length) break;
      if (below + 1 < items.length && isBetter(items[below + 1]!, items[below]!)) below++;
      const child = items[below]!;
      if (!isBetter(child, item)) break;
      this.#put(child, position);
      position = below;
    }
    this.#put(item, position);
  }
}
