import { followsCompose } from "../../model/stacks/compose_labels.ts";
import { timeMs } from "../../model/meta.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { GenericResource, PortConfig } from "../../model/services/service_spec.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import { isEvicted, type Task, wasRefused } from "../../model/tasks/task.ts";
import { eachPort } from "../../model/ports/port_ranges.ts";

/**
 * After this many failures of a service on a node within {@link FAILURE_WINDOW_MS}, other nodes are
 * preferred (as in SwarmKit).
 */
export const MANY_FAILURES = 5;
const FAILURE_WINDOW_MS = 5 * 60_000;
/** Under Compose's rules, the first pause before a missing path is tried again. */
const FIRST_PATH_PAUSE_MS = 10_000;
/** Maximum number of failures recorded per node and service version. */
const MAX_FAILURES_KEPT = 4 * MANY_FAILURES;
/**
 * Maximum number of missing paths and image variants recorded per node. When the limit is exceeded,
 * the node's whole record is cleared.
 */
const MAX_MISSING = 256;
/**
 * When a node has recorded failures for more than this many service versions, its expired failures
 * are pruned.
 */
const MAX_FAILING_SERVICES = 64;

/**
 * A node and the tasks on it. When the scheduler spreads tasks across nodes, it counts only the
 * tasks that are supposed to run. A task's reservations and host ports, however, stay in use until
 * the task has actually stopped.
 */
export class NodeInfo {
  node: Node;
  /** The tasks that count as load on this node, each in the version last passed to `book`. */
  readonly #tasks = new Map<string, Task>();
  /** The number of tasks that are supposed to run here. */
  active = 0;
  readonly #perService = new Map<string, number>();
  #nanoCpus = 0;
  #memory = 0;
  readonly #hostPorts = new Map<string, number>();
  /**
   * Generic resources in use. Discrete resources are counted under the key `kind`, and named
   * resources under the key `kind=name`.
   */
  readonly #generic = new Map<string, number>();
  /** Times of failures by service and spec version, oldest first. */
  #failures: Map<string, number[]> | undefined;

  /**
   * The host paths and image variants that this node lacks. A key is either a host path or `image
   * NAME`. The second form means that the image has no variant for this node's platform. Each value
   * has the times of the latest failures, oldest first.
   */
  #missing: Map<string, number[]> | undefined;

  constructor(node: Node) {
    this.node = node;
  }

  get freeNanoCpus(): number {
    return (this.node.Description?.Resources?.NanoCPUs ?? 0) - this.#nanoCpus;
  }

  get freeMemory(): number {
    return (this.node.Description?.Resources?.MemoryBytes ?? 0) - this.#memory;
  }

  tasks(): Iterable<Task> {
    return this.#tasks.values();
  }

  has(taskId: string): boolean {
    return this.#tasks.has(taskId);
  }

  countOf(serviceId: string): number {
    return this.#perService.get(serviceId) ?? 0;
  }

  /**
   * True if a task on this node uses the host port and will keep using it. The callback `leaves`
   * returns true for tasks that are about to release the port.
   */
  usesHostPort(port: string, leaves: (task: Task) => boolean = () => false): boolean {
    if (!this.#hostPorts.has(port)) return false;
    const holding = [...this.#tasks.values()].filter((task) => hostPortsOf(task).includes(port));
    // `#hostPorts` also counts tasks that the current scheduling pass has placed on this node, but
    // that are not in `#tasks` yet. Such tasks will not release the port.
    return holding.length < this.#hostPorts.get(port)! || !holding.every(leaves);
  }

  /** Books a task: records it on this node and adds its load. Replaces an earlier booking. */
  book(task: Task): void {
    const before = this.#tasks.get(task.ID);
    this.#tasks.set(task.ID, task);
    this.count(task, 1);
    if (before) this.count(before, -1);
  }

  unbook(taskId: string): void {
    const task = this.#tasks.get(taskId);
    if (!task) return;
    this.#tasks.delete(taskId);
    this.count(task, -1);
  }

  /** Adds (1) or removes (-1) a task's load, without changing the list of tasks in `#tasks`. */
  count(task: Task, sign: 1 | -1): void {
    this.countWanted(task, sign);
    this.countHeld(task, sign);
  }

  /**
   * Updates the task counts that the scheduler uses to spread tasks across nodes. `sign` is 1 to
   * add the task and -1 to remove it.
   */
  countWanted(task: Task, sign: 1 | -1): void {
    if (compareStates(task.DesiredState, "complete") > 0) return;
    this.active += sign;
    add(this.#perService, task.ServiceID ?? "", sign);
  }

  /**
   * Adds or removes the resources that a task holds until it has stopped: reservations, host ports
   * and generic resources.
   */
  countHeld(task: Task, sign: 1 | -1): void {
    const reserved = task.Spec.Resources?.Reservations;
    if (reserved) {
      this.#nanoCpus += sign * (reserved.NanoCPUs ?? 0);
      this.#memory += sign * (reserved.MemoryBytes ?? 0);
    }
    for (const port of hostPortsOf(task)) add(this.#hostPorts, port, sign);
    for (const resource of task.GenericResources ?? NONE) {
      const { NamedResourceSpec: named, DiscreteResourceSpec: discrete } = resource;
      if (named) add(this.#generic, nameKey(named.Kind, named.Value), sign);
      else add(this.#generic, discrete?.Kind ?? "", sign * (discrete?.Value ?? 0));
    }
  }

  /** The free amount of a kind of generic resource. */
  freeGeneric(kind: string): number {
    return this.#freeNames(kind).length + this.#freeCount(kind);
  }

  #freeCount(kind: string): number {
    let count = -(this.#generic.get(kind) ?? 0);
    for (const { DiscreteResourceSpec: discrete } of this.#offered()) {
      if (discrete?.Kind === kind) count += discrete.Value ?? 0;
    }
    return count;
  }

  #freeNames(kind: string): string[] {
    const names: string[] = [];
    for (const { NamedResourceSpec: named } of this.#offered()) {
      if (named?.Kind !== kind) continue;
      if (!this.#generic.has(nameKey(kind, named.Value))) names.push(named.Value ?? "");
    }
    return names.sort();
  }

  #offered(): readonly GenericResource[] {
    return this.node.Description?.Resources?.GenericResources ?? NONE;
  }

  /**
   * Returns the generic resources that the task would get on this node. Free named resources are
   * handed out first. Any remaining demand is met with discrete resources, which are only a count.
   */
  claim(task: Task): GenericResource[] {
    return (task.Spec.Resources?.Reservations?.GenericResources ?? NONE).flatMap(
      (wanted): GenericResource[] => {
        const { Kind: kind = "", Value: value = 0 } = wanted.DiscreteResourceSpec ?? {};
        const names = this.#freeNames(kind).slice(0, value);
        const named = names.map((name) => ({ NamedResourceSpec: { Kind: kind, Value: name } }));
        const rest = value - names.length;
        return rest > 0 ? [...named, { DiscreteResourceSpec: { Kind: kind, Value: rest } }] : named;
      },
    );
  }

  noteFailure(task: Task): void {
    const atMs = timeMs(task.Status.AppliedAt ?? task.Status.Timestamp);
    for (const missing of missingOf(task)) {
      this.#missing ??= new Map();
      if (this.#missing.size >= MAX_MISSING) this.#missing.clear();
      const times = [...this.#missing.get(missing) ?? NONE, atMs].sort((a, b) => a - b);
      this.#missing.set(missing, times.slice(-MAX_FAILURES_KEPT));
    }
    const key = versionKey(task);
    this.#failures ??= new Map();
    const times = this.#failures.get(key) ?? [];
    // A refused start counts `MANY_FAILURES` times, so that the scheduler prefers other nodes at once.
    for (let left = wasRefused(task) ? MANY_FAILURES : 1; left > 0; left--) {
      times.push(atMs);
    }
    while (times.length > MAX_FAILURES_KEPT) times.shift();
    this.#failures.set(key, times);
  }

  /**
   * When a task last failed because the node lacks this host path, and when `task` may try it again.
   * Under Compose's rules the path was there at the deployment, so its disk may only be slow. The
   * pause then grows with the time for which the path has been missing.
   */
  lackOf(path: string, task: Task): { atMs: number; untilMs: number } | undefined {
    const times = this.#missing?.get(path);
    if (!times) return undefined;
    const atMs = times.at(-1)!;
    const missingMs = atMs - times.find((ms) => atMs - ms <= 2 * FAILURE_WINDOW_MS)!;
    const pauseMs = followsCompose(task.ServiceAnnotations?.Labels)
      ? Math.min(Math.max(missingMs, FIRST_PATH_PAUSE_MS), FAILURE_WINDOW_MS)
      : FAILURE_WINDOW_MS;
    return { atMs, untilMs: atMs + pauseMs };
  }

  /** Whether a task failed recently because its image has no variant for the node's platform. */
  lacksVariant(image: string, nowMs: number): boolean {
    return (this.#missing?.get(`image ${image}`)?.at(-1) ?? -Infinity) + FAILURE_WINDOW_MS > nowMs;
  }

  /** The number of failures of a service's spec version within {@link FAILURE_WINDOW_MS}. */
  failuresOf(version: string, nowMs: number): number {
    if (!this.#failures) return 0;
    if (this.#failures.size > MAX_FAILING_SERVICES) this.#forgetFailures(nowMs);
    const times = this.#failures.get(version);
    if (!times) return 0;
    return times.reduce((count, at) => at > nowMs - FAILURE_WINDOW_MS ? count + 1 : count, 0);
  }

  #forgetFailures(nowMs: number): void {
    for (const [key, times] of this.#failures ?? []) {
      if (times.every((at) => at <= nowMs - FAILURE_WINDOW_MS)) this.#failures?.delete(key);
    }
  }
}

const NONE: readonly never[] = [];

/** Whether a task counts as load of its node. */
export function isBooked(task: Task): boolean {
  return task.NodeID !== undefined && !isTerminal(task.Status.State) &&
    compareStates(task.Status.State, "assigned") >= 0;
}

/** Whether the task ended in a way that counts as a failure on its node. */
export function isNodeFailure(task: Task): boolean {
  return (task.Status.State === "failed" || task.Status.State === "rejected") && !isEvicted(task);
}

/**
 * Host paths that must exist for a task's bind mounts, as written in the spec (templates are not
 * expanded).
 */
export function bindSources(task: Task): string[] {
  return (task.Spec.ContainerSpec?.Mounts ?? NONE).flatMap(({ Type, Source, BindOptions }) =>
    (Type ?? "bind") === "bind" && Source !== undefined && !BindOptions?.CreateMountpoint
      ? [Source]
      : []
  );
}

/** When a waiting task may next try a node that lacked one of its paths. */
export function nextPathTryMs(infos: readonly NodeInfo[], task: Task, nowMs: number): number {
  const ends = bindSources(task).flatMap((path) =>
    infos.flatMap((info) => info.lackOf(path, task)?.untilMs ?? [])
  );
  return ends.reduce((first, ms) => ms > nowMs ? Math.min(first, ms) : first, Infinity);
}

/** The keys of `#missing` for what a failed task did not find on its node. */
function missingOf(task: Task): string[] {
  const { Path, Variant } = task.Status.Fault ?? {};
  if (Variant) return [`image ${task.Spec.ContainerSpec?.Image}`];
  if (Path === undefined) return [];
  return bindSources(task).filter((source) => source === Path || templateMatches(source, Path));
}

/**
 * Whether `path` matches `source`, where each `{{…}}` template is a wildcard. Runs in time linear
 * in the path's length. With a regular expression, a path from a malicious node could cause
 * catastrophic backtracking.
 */
function templateMatches(source: string, path: string): boolean {
  const [first = "", ...others] = source.split(/\{\{.*?\}\}/);
  const last = others.pop();
  if (last === undefined || !path.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = path.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return path.length - last.length >= at && path.endsWith(last);
}

/**
 * Key of a service and its spec version. Failures of an older spec say nothing about a newer one.
 */
export function versionKey(task: Task): string {
  return `${task.ServiceID ?? task.ID}/${task.SpecVersion?.Index ?? 0}`;
}

export function hostPortsOf(task: Pick<Task, "EndpointSpec">): readonly string[] {
  const ports = task.EndpointSpec?.Ports;
  if (!ports || ports.length === 0) return NONE;
  return eachPort(ports.filter(isHostPort)).map((port) =>
    `${port.PublishedPort}/${port.Protocol ?? "tcp"}`
  );
}

function isHostPort(port: PortConfig): boolean {
  return port.PublishMode === "host" && (port.PublishedPort ?? 0) > 0;
}

function nameKey(kind: string | undefined, name: string | undefined): string {
  return `${kind ?? ""}=${name ?? ""}`;
}

function add(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
