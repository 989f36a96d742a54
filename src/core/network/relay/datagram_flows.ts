import type { RelayedPort } from "./relayed_ports.ts";

/**
 * A flow: the datagrams that one client sends to one address and port of the node. All of them go
 * to the same task.
 */
export interface DatagramFlow {
  /** Unique among the current flows. */
  readonly key: string;
  readonly published: number;
  /** The IP address of the task that receives the flow. `target` is the port on that address. */
  readonly task: string;
  readonly target: number;
}

interface Known {
  port: RelayedPort;
  /** The round-robin counter that selects the task for the next new flow. */
  next: number;
}

interface Entry {
  readonly flow: DatagramFlow;
  /** Time of the last datagram in either direction, in milliseconds. */
  usedAt: number;
}

/**
 * A flow that has been idle this long is ended by the next call to `serve`. The engine's own proxy
 * uses the same timeout.
 */
export const FLOW_IDLE_MS = 90_000;

/**
 * Assigns clients to tasks. Each new client gets the next task in turn, and keeps it until the task
 * is removed or the flow is idle. A draining task keeps its clients and gets no new ones.
 */
export class DatagramFlows {
  readonly #max: number;
  readonly #ports = new Map<number, Known>();
  /** The least recently used flow comes first. */
  readonly #entries = new Map<string, Entry>();

  /**
   * @param max the most concurrent flows; beyond it, a new flow evicts the least recently used one
   */
  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#entries.size;
  }

  /**
   * Sets the relayed ports. Returns the flows that were closed, either because the ports changed or
   * because the flows were idle.
   */
  serve(ports: readonly RelayedPort[], now: number): DatagramFlow[] {
    const wanted = new Set(ports.map(({ published }) => published));
    for (const published of this.#ports.keys()) {
      if (!wanted.has(published)) this.#ports.delete(published);
    }
    for (const port of ports) {
      const known = this.#ports.get(port.published);
      if (known) known.port = port;
      else this.#ports.set(port.published, { port, next: 0 });
    }
    const ended = [...this.#entries.values()].filter(({ flow, usedAt }) =>
      now - usedAt >= FLOW_IDLE_MS || !this.#goesOn(flow)
    ).map(({ flow }) => flow);
    for (const flow of ended) this.end(flow);
    return ended;
  }

  /** Finds the flow of a client's datagram, and marks the flow as used. */
  find(key: string, now: number): DatagramFlow | undefined {
    const entry = this.#entries.get(key);
    if (entry) this.#use(entry, now);
    return entry?.flow;
  }

  /**
   * Begins a flow. Returns undefined if the port has no task that accepts new clients. If another
   * flow was evicted to make room, it is returned as `ended`.
   */
  begin(
    key: string,
    published: number,
    now: number,
  ): { readonly flow: DatagramFlow; readonly ended?: DatagramFlow } | undefined {
    const known = this.#ports.get(published);
    if (!known || known.port.reals.length === 0) return;
    const { reals, target } = known.port;
    const flow = { key, published, task: reals[known.next++ % reals.length]!, target };
    const [oldest] = this.#entries.size >= this.#max ? this.#entries.values() : [];
    if (oldest) this.end(oldest.flow);
    this.#entries.set(key, { flow, usedAt: now });
    return { flow, ...(oldest ? { ended: oldest.flow } : {}) };
  }

  /** Marks the flow as used. Called when the flow's task has replied. */
  answered(flow: DatagramFlow, now: number): void {
    const entry = this.#entries.get(flow.key);
    if (entry?.flow === flow) this.#use(entry, now);
  }

  end(flow: DatagramFlow): void {
    if (this.#entries.get(flow.key)?.flow === flow) this.#entries.delete(flow.key);
  }

  #goesOn({ published, task, target }: DatagramFlow): boolean {
    const port = this.#ports.get(published)?.port;
    return port !== undefined && port.target === target &&
      (port.reals.includes(task) || port.draining.includes(task));
  }

  #use(entry: Entry, now: number): void {
    entry.usedAt = now;
    this.#entries.delete(entry.flow.key);
    this.#entries.set(entry.flow.key, entry);
  }
}
