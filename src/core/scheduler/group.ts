import type { Node } from "../../model/nodes/node.ts";
import type { GenericResource } from "../../model/services/service_spec.ts";
import { type Join, relocatesUntilMs, type Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { explain, type Filter, type Refusal } from "./filter.ts";
import { filtersFor } from "./filters.ts";
import type { Network } from "../../model/networks/network.ts";
import { mustYield, yieldingNetworks } from "../../model/networks/kept_subnets.ts";
import { type Candidate, isBetter } from "./node_heap.ts";
import { type NodeInfo, versionKey } from "./node_info.ts";
import type { NodeQueue } from "./node_queue.ts";
import { SpreadTree } from "./spread_tree.ts";

/** A task with its node and the generic resources that it gets there. */
export interface Placed {
  readonly task: Task;
  readonly info: NodeInfo;
  readonly generic: readonly GenericResource[];
  readonly joins?: readonly Join[];
}

type Choice = (tree: SpreadTree) => Candidate | undefined;

/**
 * A group takes at most this fraction of the nodes from the queue. Ranking all nodes at once costs
 * less per node, so it is faster for a group that needs more.
 */
const MAX_QUEUE_FRACTION = 1 / 16;

/**
 * Places the tasks of one service and spec version. Each node is filtered and ranked at most once;
 * after that, the cost of each placement is logarithmic in the number of nodes. With a queue, a
 * small service only ranks the emptiest nodes. The placements are the same with and without one.
 */
export class PlacementGroup {
  readonly #view: View;
  /** Sorted by id. */
  readonly #infos: readonly NodeInfo[];
  readonly #byId: ReadonlyMap<string, NodeInfo>;
  readonly #lasting: Filter[];
  readonly #passing: readonly Filter[];
  readonly #first: Task;
  readonly #nowMs: number;
  readonly #version: string;
  readonly #yielding: readonly Network[];
  #tree: SpreadTree | undefined;
  /** Has the nodes that are not ranked yet; undefined once all are. */
  #queue: NodeQueue | undefined;
  #takenFromQueue = 0;
  /**
   * For each of `#infos` that is ranked, its candidate, or null if a static filter refuses the node.
   * These filters ignore a node's current load, so a candidate may have no room at the moment.
   */
  readonly #candidates: (Candidate | null)[] = [];
  /** Cached reason why no node fits, for tasks without a predecessor. Cleared on each placement. */
  #reason: Wait | undefined;

  constructor(
    view: View,
    infos: readonly NodeInfo[],
    byId: ReadonlyMap<string, NodeInfo>,
    first: Task,
    nowMs: number,
    queue?: NodeQueue,
  ) {
    this.#view = view;
    this.#infos = infos;
    this.#byId = byId;
    this.#first = first;
    this.#nowMs = nowMs;
    this.#version = versionKey(first);
    this.#yielding = yieldingNetworks(view, [first.Spec]);
    // Preferences need the number of tasks in each branch, and so all nodes.
    this.#queue = first.Spec.Placement?.Preferences?.length ? undefined : queue;
    const filters = filtersFor(view, first, nowMs);
    this.#lasting = filters.filter(({ dynamic }) => !dynamic);
    this.#passing = filters.filter(({ dynamic }) => dynamic);
  }

  /** All nodes, sorted by id. */
  get nodes(): readonly NodeInfo[] {
    return this.#infos;
  }

  /** Adds a static filter. Call it before the first placement. */
  require(filter: Filter): void {
    this.#lasting.push(filter);
  }

  /**
   * Returns where the task goes, or why no node can take it. The caller must add a placed task to
   * its node's load before placing the next task. If `only` is set, only the node with that id is
   * considered.
   */
  place(task: Task, only?: string): Placed | Wait {
    if (task.NodeID !== undefined) return this.#confirm(task, task.NodeID);
    if (only !== undefined) {
      return this.#take(task, (tree) => this.#preferred(tree, only)) ??
        this.#explainOne(task, only);
    }
    const placed = this.placeWhere(task, () => true);
    if (placed) return placed;
    return this.#predecessor(task) ? this.#explain(task) : this.#reason ??= this.#explain(task);
  }

  /** Like {@link place}, among the nodes that `isAllowed` accepts. Undefined if none has room. */
  placeWhere(task: Task, isAllowed: (node: Node) => boolean): Placed | undefined {
    return this.#take(task, (tree) => this.#best(tree, task, isAllowed));
  }

  /** The id of the node that {@link place} would choose. Places nothing. */
  bestNode(task: Task): string | undefined {
    return this.#choose(task, (tree) => this.#best(tree, task, () => true))?.chosen.info.node.ID;
  }

  #take(task: Task, pick: Choice): Placed | undefined {
    const { chosen, generic } = this.#choose(task, pick) ?? {};
    if (!chosen || !generic) return undefined;
    const placed = { task, info: chosen.info, generic };
    this.#tree!.changed(chosen, 1, this.#hasRoomAfter(chosen.info, placed));
    this.#reason = undefined;
    return placed;
  }

  #choose(task: Task, pick: Choice): { chosen: Candidate; generic: Placed["generic"] } | undefined {
    const tree = this.#tree ??= this.#plant();
    const old = this.#predecessor(task);
    const beside = old && this.#candidateOf(tree, old.NodeID);
    if (old && beside) this.#discount(tree, beside, task, old, -1);
    const chosen = pick(tree);
    // At this point, the old task has not been added back to its node's load. The new task can
    // therefore claim the old task's named resources.
    const generic = chosen?.info.claim(task) ?? [];
    if (old && beside) this.#discount(tree, beside, task, old, 1);
    return chosen && { chosen, generic };
  }

  /** Places a task that already has a node, or returns why the node cannot take it. */
  #confirm(task: Task, nodeId: string): Placed | Wait {
    const info = this.#byId.get(nodeId);
    if (!info) return explain([]);
    const old = this.#predecessor(task);
    const beside = old?.NodeID === nodeId ? old : undefined;
    if (beside) discount(info, task, beside, -1);
    const refusal = this.#refusal(info);
    const generic = refusal ? [] : info.claim(task);
    if (beside) discount(info, task, beside, 1);
    return refusal ? explain([refusal]) : { task, info, generic };
  }

  #plant(): SpreadTree {
    const tree = new SpreadTree(this.#first.Spec.Placement?.Preferences);
    if (this.#queue) this.#queue.refill();
    else this.#rankAll(tree);
    return tree;
  }

  #rankAll(tree: SpreadTree): void {
    this.#queue = undefined;
    for (let order = 0; order < this.#infos.length; order++) this.#ensureRanked(tree, order);
  }

  #ensureRanked(tree: SpreadTree, order: number): Candidate | null {
    const known = this.#candidates[order];
    if (known !== undefined) return known;
    const info = this.#infos[order]!;
    // Another subnet would restart the whole app, so such a node is the last choice.
    const renumbers = this.#yielding.some((one) => mustYield(this.#view, one, info.node));
    const candidate: Candidate = {
      info,
      order,
      failures: renumbers ? Infinity : info.failuresOf(this.#version, this.#nowMs),
      ofService: info.countOf(this.#first.ServiceID ?? ""),
      total: info.active,
      position: -1,
    };
    const fits = this.#lasting.every((filter) => filter.passes(info));
    tree.add(candidate, fits && this.#hasRoom(info));
    return this.#candidates[order] = fits ? candidate : null;
  }

  /** Returns the best of all nodes. Ranks further nodes for as long as one could be better. */
  #search(tree: SpreadTree): Candidate | undefined {
    for (;;) {
      const best = tree.best();
      const next = this.#queue?.first;
      if (!next || (best && !isBetter(next, best))) return best;
      this.#queue!.remove(next);
      if (++this.#takenFromQueue > MAX_QUEUE_FRACTION * this.#infos.length) this.#rankAll(tree);
      else this.#ensureRanked(tree, next.order);
    }
  }

  /** Uses a binary search, because filling a map of all nodes would slow down every group. */
  #candidateOf(tree: SpreadTree, nodeId: string | undefined): Candidate | undefined {
    if (nodeId === undefined) return undefined;
    let [low, high] = [0, this.#infos.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const { ID } = this.#infos[middle]!.node;
      if (ID === nodeId) return this.#ensureRanked(tree, middle) ?? undefined;
      if (ID < nodeId) low = middle + 1;
      else high = middle;
    }
    return undefined;
  }

  #hasRoom(info: NodeInfo): boolean {
    return this.#passing.every((filter) => filter.passes(info));
  }

  #hasRoomAfter(info: NodeInfo, placed: Placed): boolean {
    if (this.#passing.length === 0) return true;
    const task = placed.generic.length > 0
      ? { ...placed.task, GenericResources: placed.generic }
      : placed.task;
    info.count(task, 1);
    const room = this.#hasRoom(info);
    info.count(task, -1);
    return room;
  }

  /**
   * Returns the old task that `task` replaces, but only if the old task still counts towards its
   * node's load.
   */
  #predecessor(task: Task): Task | undefined {
    const old = task.Replaces === undefined ? undefined : this.#view.get("task", task.Replaces);
    return old?.NodeID !== undefined && this.#byId.get(old.NodeID)?.has(old.ID) ? old : undefined;
  }

  #discount(tree: SpreadTree, beside: Candidate, task: Task, old: Task, sign: 1 | -1): void {
    discount(beside.info, task, old, sign);
    tree.changed(beside, isCounted(old) ? sign : 0, this.#hasRoom(beside.info));
  }

  #preferred(tree: SpreadTree, nodeId: string | undefined): Candidate | undefined {
    const candidate = this.#candidateOf(tree, nodeId);
    return candidate && candidate.position >= 0 ? candidate : undefined;
  }

  /** Returns the best allowed node for a task, but never the node that the task must leave. */
  #best(tree: SpreadTree, task: Task, isAllowed: (node: Node) => boolean): Candidate | undefined {
    const preferred = this.#preferred(tree, task.PreferredNodeID);
    if (preferred && isAllowed(preferred.info.node)) return preferred;
    const old = this.#predecessor(task);
    const banned = old && relocatesUntilMs(old, this.#nowMs) > 0 ? old.NodeID : undefined;
    const skipped: Candidate[] = [];
    let best = this.#search(tree);
    while (best && (best.info.node.ID === banned || !isAllowed(best.info.node))) {
      skipped.push(best);
      tree.changed(best, 0, false);
      best = this.#search(tree);
    }
    for (const candidate of skipped) tree.changed(candidate, 0, true);
    return best;
  }

  #explain(task: Task): Wait {
    const old = this.#predecessor(task);
    const refusals: Refusal[] = [];
    for (const info of this.#infos) {
      const beside = old?.NodeID === info.node.ID ? old : undefined;
      if (beside) discount(info, task, beside, -1);
      const refusal = this.#refusal(info);
      if (beside) discount(info, task, beside, 1);
      if (refusal) refusals.push(refusal);
      else if (beside && relocatesUntilMs(beside, this.#nowMs) > 0) refusals.push(LEAVING);
    }
    return explain(refusals);
  }

  /** Explains why node `nodeId` cannot take the task. */
  #explainOne(task: Task, nodeId: string): Wait {
    const info = this.#byId.get(nodeId);
    const old = this.#predecessor(task);
    const beside = old?.NodeID === nodeId ? old : undefined;
    if (info && beside) discount(info, task, beside, -1);
    const refusal = info && this.#refusal(info);
    if (info && beside) discount(info, task, beside, 1);
    return explain(refusal ? [refusal] : []);
  }

  #refusal(info: NodeInfo): Refusal | undefined {
    for (const filter of this.#lasting) if (!filter.passes(info)) return filter.refusal(info);
    for (const filter of this.#passing) if (!filter.passes(info)) return filter.refusal(info);
    return undefined;
  }
}

/** The refusal reported for the node that a task must leave, even if the task would fit there. */
const LEAVING: Refusal = { what: "leaving", say: () => "1 node is the one that the task leaves" };

/**
 * Subtracts `old`, the task that `task` replaces, from the node's load (`sign` is -1), or adds it
 * back (`sign` is 1). The scheduler thus ignores `old` when it spreads tasks over the nodes. If
 * `task` waits for `old` to stop, the resources and ports of `old` also count as free.
 */
function discount(info: NodeInfo, task: Task, old: Task, sign: 1 | -1): void {
  info.countWanted(old, sign);
  if (task.DesiredState === "ready") info.countHeld(old, sign);
}

function isCounted(task: Task): boolean {
  return task.DesiredState !== "shutdown" && task.DesiredState !== "remove";
}
