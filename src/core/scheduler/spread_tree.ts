import { ownValue } from "../../base/own_value.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { Placement } from "../../model/services/service_spec.ts";
import { type Candidate, NodeHeap } from "./node_heap.ts";

/**
 * A subtree of the spread tree: the nodes that share one value of a spread label. The nodes are
 * stored in `heap` at the lowest level of the tree; at higher levels, `heap` is empty.
 */
interface Branch {
  readonly value: string;
  readonly parent: Branch | undefined;
  readonly branches: Map<string, Branch>;
  readonly heap: NodeHeap;
  /** The service's tasks in this branch, including those on full nodes. */
  tasks: number;
  /** Candidates in this branch that can take a task. */
  open: number;
}

/**
 * A tree of nodes, with one level for each placement preference. At each level, a new task goes to
 * the branch that has the fewest tasks of the same service. Branches in which no node can take the
 * task are skipped. Nodes that lack the preference's label form a branch of their own. Without
 * preferences, all nodes are in a single heap.
 */
export class SpreadTree {
  readonly #descriptors: readonly string[];
  readonly #root = branch("", undefined);
  /** The branch of each candidate, by its `order`. */
  readonly #leaves: Branch[] = [];

  constructor(preferences: Placement["Preferences"] = []) {
    this.#descriptors = preferences.map(({ Spread }) => Spread?.SpreadDescriptor ?? "");
  }

  /** Adds a node; `open` says whether it can take a task now. */
  add(candidate: Candidate, open: boolean): void {
    let at = this.#root;
    at.tasks += candidate.ofService;
    for (const descriptor of this.#descriptors) {
      const value = labelOf(candidate.info.node, descriptor);
      let next = at.branches.get(value);
      if (!next) at.branches.set(value, next = branch(value, at));
      next.tasks += candidate.ofService;
      at = next;
    }
    this.#leaves[candidate.order] = at;
    if (open) this.#open(candidate, at);
  }

  best(): Candidate | undefined {
    let at = this.#root;
    while (at.branches.size > 0) {
      let fewest: Branch | undefined;
      for (const next of at.branches.values()) {
        if (next.open > 0 && (!fewest || comesBefore(next, fewest))) fewest = next;
      }
      if (!fewest) return undefined;
      at = fewest;
    }
    return at.heap.best;
  }

  /**
   * Adds `tasks` (which may be negative) to the candidate's task count for this service. `open`
   * says whether the candidate can take another task.
   */
  changed(candidate: Candidate, tasks: number, open: boolean): void {
    const leaf = this.#leaves[candidate.order];
    if (!leaf) return;
    candidate.ofService += tasks;
    candidate.total += tasks;
    for (let at: Branch | undefined = leaf; at; at = at.parent) at.tasks += tasks;
    const wasOpen = candidate.position >= 0;
    if (wasOpen && open) leaf.heap.moved(candidate);
    else if (open) this.#open(candidate, leaf);
    else if (wasOpen) {
      leaf.heap.remove(candidate);
      for (let at: Branch | undefined = leaf; at; at = at.parent) at.open--;
    }
  }

  #open(candidate: Candidate, leaf: Branch): void {
    leaf.heap.add(candidate);
    for (let at: Branch | undefined = leaf; at; at = at.parent) at.open++;
  }
}

function branch(value: string, parent: Branch | undefined): Branch {
  return { value, parent, branches: new Map(), heap: new NodeHeap(), tasks: 0, open: 0 };
}

function comesBefore(a: Branch, b: Branch): boolean {
  return a.tasks !== b.tasks ? a.tasks < b.tasks : a.value < b.value;
}

function labelOf(node: Node, descriptor: string): string {
  const match = /^(node|engine)\.labels\.(.+)$/.exec(descriptor);
  if (!match) return "";
  const labels = match[1] === "node" ? node.Spec.Labels : node.Description?.Engine?.Labels;
  return ownValue(labels, match[2]!) ?? "";
}
