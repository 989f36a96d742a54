import { isAvailable } from "./filters.ts";
import { type Candidate, NodeHeap } from "./node_heap.ts";
import type { NodeInfo } from "./node_info.ts";

/**
 * The nodes that take tasks, the emptiest first. Each entry ranks its node as for a service that
 * has neither tasks nor failures there. No service can rank the node better, so the search for a
 * node can stop at the first entry that is worse than the best node so far.
 */
export class NodeQueue {
  /** All nodes, sorted by id. */
  readonly infos: readonly NodeInfo[];
  readonly #heap = new NodeHeap();
  readonly #entries = new Map<NodeInfo, Candidate>();
  /** The nodes that {@link refill} must put in their places. */
  readonly #displaced: Set<NodeInfo>;

  constructor(infos: Iterable<NodeInfo>) {
    this.infos = [...infos].sort((a, b) => a.node.ID < b.node.ID ? -1 : 1);
    this.#displaced = new Set(this.infos);
    for (const [order, info] of this.infos.entries()) {
      this.#entries.set(info, { info, order, failures: 0, ofService: 0, total: 0, position: -1 });
    }
  }

  get first(): Candidate | undefined {
    return this.#heap.best;
  }

  /** Takes an entry out until the next {@link refill}. */
  remove(entry: Candidate): void {
    this.#heap.remove(entry);
    this.#displaced.add(entry.info);
  }

  /** Notes that the node or its number of tasks may have changed. */
  changed(info: NodeInfo): void {
    this.#displaced.add(info);
  }

  /** Puts removed entries back, and moves those of changed nodes. */
  refill(): void {
    for (const info of this.#displaced) {
      const entry = this.#entries.get(info)!;
      if (entry.position >= 0) this.#heap.remove(entry);
      entry.total = info.active;
      if (isAvailable(info)) this.#heap.add(entry);
    }
    this.#displaced.clear();
  }
}
