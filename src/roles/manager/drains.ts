/**
 * Tracks which nodes may still send connections to tasks that are about to stop. Each node that
 * knew of such a task must confirm that its kernel no longer routes to the task. When all have
 * confirmed, the task is drained.
 *
 * This state exists only in the leader's memory. A new leader restarts the drain of every running
 * task that must stop. If no confirmation arrives, the task's node stops the task after a timeout.
 */
export class Drains {
  /**
   * For each task, the node that runs it (`owner`) and the nodes that may still send connections to
   * it (`nodes`). `nodes` maps each node to the sequence number of the message that told it to stop
   * sending, or to undefined if that message has not been sent yet.
   */
  readonly #waiting = new Map<string, { owner: string; nodes: Map<string, number | undefined> }>();
  /**
   * For each node, the tasks whose drain still needs that node's confirmation. This index avoids
   * scanning all draining tasks whenever a node sends a message.
   */
  readonly #awaiting = new Map<string, Set<string>>();
  /**
   * For each node, the sequence number of the last assignment message that the node has applied to
   * its kernel.
   */
  readonly #applied = new Map<string, number>();
  readonly #onDrained: (taskId: string, owner: string) => void;

  constructor(onDrained: (taskId: string, owner: string) => void) {
    this.#onDrained = onDrained;
  }

  /** Number of tasks that are not drained yet. */
  get size(): number {
    return this.#waiting.size;
  }

  /**
   * Starts to drain a task. `owner` is the node that runs the task, and `nodes` are the nodes that
   * may still send connections to the task. Does nothing if the task is already being drained.
   */
  begin(taskId: string, owner: string, nodes: Iterable<string>): void {
    if (this.#waiting.has(taskId)) return;
    const entries = [...nodes].map((id): [string, undefined] => [id, undefined]);
    this.#waiting.set(taskId, { owner, nodes: new Map(entries) });
    for (const [nodeId] of entries) {
      const tasks = this.#awaiting.get(nodeId);
      if (tasks) tasks.add(taskId);
      else this.#awaiting.set(nodeId, new Set([taskId]));
    }
    this.#settle(taskId);
  }

  /** Stops tracking a task that has ended or was removed. */
  forget(taskId: string): void {
    for (const nodeId of this.#waiting.get(taskId)?.nodes.keys() ?? []) {
      this.#release(taskId, nodeId);
    }
    this.#waiting.delete(taskId);
  }

  /**
   * Records that the node has been sent the current assignments, in messages numbered up to
   * `sequence`.
   */
  told(nodeId: string, sequence: number): void {
    for (const { nodes } of this.#awaitingNode(nodeId)) {
      if (nodes.get(nodeId) === undefined) nodes.set(nodeId, sequence);
    }
    this.#advance(nodeId);
  }

  /** Records that the node has applied all messages up to number `sequence` to its kernel. */
  applied(nodeId: string, sequence: number): void {
    this.#applied.set(nodeId, sequence);
    this.#advance(nodeId);
  }

  /**
   * Forgets the node's sequence numbers. Call this for each new session, because numbering restarts
   * with each session.
   */
  reset(nodeId: string): void {
    this.#applied.delete(nodeId);
    for (const { nodes } of this.#awaitingNode(nodeId)) nodes.set(nodeId, undefined);
  }

  /** Stops waiting for a node that is down or was removed: it sends no traffic. */
  gone(nodeId: string): void {
    this.#applied.delete(nodeId);
    for (const { taskId } of this.#awaitingNode(nodeId)) this.#confirm(taskId, nodeId);
  }

  #awaitingNode(nodeId: string) {
    return [...this.#awaiting.get(nodeId) ?? []]
      .map((taskId) => ({ taskId, nodes: this.#waiting.get(taskId)!.nodes }));
  }

  #release(taskId: string, nodeId: string): void {
    const tasks = this.#awaiting.get(nodeId);
    tasks?.delete(taskId);
    if (tasks?.size === 0) this.#awaiting.delete(nodeId);
  }

  #confirm(taskId: string, nodeId: string): void {
    this.#release(taskId, nodeId);
    this.#waiting.get(taskId)?.nodes.delete(nodeId);
    this.#settle(taskId);
  }

  #advance(nodeId: string): void {
    const applied = this.#applied.get(nodeId);
    if (applied === undefined) return;
    for (const { taskId, nodes } of this.#awaitingNode(nodeId)) {
      const sequence = nodes.get(nodeId);
      if (sequence !== undefined && sequence <= applied) this.#confirm(taskId, nodeId);
    }
  }

  #settle(taskId: string): void {
    const waiting = this.#waiting.get(taskId);
    if (!waiting || waiting.nodes.size > 0) return;
    this.#waiting.delete(taskId);
    this.#onDrained(taskId, waiting.owner);
  }
}
