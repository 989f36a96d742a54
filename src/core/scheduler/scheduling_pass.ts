/** One pass of the scheduler: gives each pending task a node, or the reason why it waits. */
import { timeText } from "../../model/meta.ts";
import { isAwaited } from "../../model/nodes/node.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { assertTransition } from "../../model/tasks/task_transitions.ts";
import type { Change, View } from "../../model/view.ts";
import { Claims } from "./claims.ts";
import { isSharing, Together } from "./together.ts";
import { hasSharedSteps, SharedSteps } from "./shared_steps.ts";
import { waitsFor } from "./dependencies.ts";
import { dependenciesOf } from "../../model/services/dependencies.ts";
import { waitsInOrder } from "./data_order.ts";
import { type Later, placeWithData } from "./data.ts";
import { type Placed, PlacementGroup } from "./group.ts";
import { nextPathTryMs, type NodeInfo, versionKey } from "./node_info.ts";
import type { NodeQueue } from "./node_queue.ts";
import { sentenceOf, type Wait } from "../../model/tasks/wait.ts";
import { beginsKeeping } from "../../model/containers/begins_keeping.ts";
import { keepsContainers } from "../../model/containers/kept_containers.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { isInPlace, keepersOf, nearKeeper, revival } from "./revival.ts";
import { preferenceOf } from "./same_node.ts";
import { nodeOfProject, projectOf } from "../../model/stacks/project_home.ts";
import { publishingOn } from "../../model/ports/publishing.ts";
import { needsEditsFirst } from "../../model/project_files/leaving_files.ts";
import type { Pass } from "./new_data.ts";

/** The result of one scheduling pass. */
export interface Schedule {
  readonly changes: readonly Change[];
  /** The time at which to run the next pass even if nothing changes, in milliseconds since 1970. */
  readonly wakeAtMs?: number;
}

/**
 * Minimum interval between updates of the message that says why a task is pending. The numbers in
 * that message change often.
 */
const REASON_REFRESH_MS = 10_000;

/**
 * A scheduling pass stops placing tasks once it has produced this many store changes. The next pass
 * follows at once, but the break lets the leader send its heartbeats.
 */
const MAX_CHANGES = 5_000;

/** What decides the places of the tasks of one service and spec version. */
interface GroupRules {
  readonly pass: Pass;
  /** The wait for the service's dependencies, if any. */
  readonly unready: Wait | undefined;
  readonly keepsContainers: boolean;
  /** Finds the task whose kept container a pending task can take over. */
  readonly keeperOf: ((task: Task) => Task | undefined) | undefined;
  readonly hasOrder: boolean;
  readonly shares: boolean;
  readonly steps: SharedSteps | undefined;
  readonly prefer: ((task: Task) => Task) | undefined;
}

/** Collects the changes of one pass, and leaves the nodes' load as it has found it. */
export class SchedulingPass {
  readonly #view: View;
  readonly #nodes: NodeQueue;
  readonly #nodesById: ReadonlyMap<string, NodeInfo>;
  readonly #nowMs: number;
  readonly #now: string;
  readonly #claims: Claims;
  readonly #together: Together;
  readonly #changes: Change[] = [];
  readonly #placed: Pick<Placed, "info" | "task">[] = [];
  #wakeAtMs = Infinity;
  #isDependent = false;
  // This reads all nodes, so a pass finds it only when it first needs it.
  #awaitsNode: boolean | undefined;

  constructor(
    view: View,
    nodes: NodeQueue,
    nodesById: ReadonlyMap<string, NodeInfo>,
    nowMs: number,
  ) {
    this.#view = view;
    this.#nodes = nodes;
    this.#nodesById = nodesById;
    this.#nowMs = nowMs;
    this.#now = timeText(nowMs);
    this.#claims = new Claims(view, nowMs);
    this.#together = new Together(nodes.infos, nodesById);
  }

  /** Whether the pass has met a task that depends on other services or tasks. */
  get isDependent(): boolean {
    return this.#isDependent;
  }

  run(pending: Iterable<Task>): Schedule {
    const wanted: Task[] = [];
    for (const task of pending) {
      if (isUnwanted(task)) this.#changes.push(dropped(task, this.#now));
      else wanted.push(task);
    }
    for (const tasks of groupsInOrder(wanted)) this.#scheduleGroup(tasks);
    this.#uncountPlaced();
    const changes = [...this.#claims.changes(), ...this.#together.changes(), ...this.#changes];
    return this.#wakeAtMs === Infinity ? { changes } : { changes, wakeAtMs: this.#wakeAtMs };
  }

  #scheduleGroup(tasks: readonly Task[]): void {
    const first = tasks[0]!;
    const service = this.#view.get("service", first.ServiceID ?? "");
    const projectNode = nodeOfProject(this.#view, projectOf(service?.Spec));
    // A node that has yet to report to a new leader keeps its projects.
    if (projectNode && isAwaited(projectNode)) return;
    const rules = this.#rulesOf(service, first);
    this.#isDependent ||= rules.shares || rules.unready !== undefined || rules.steps !== undefined;
    this.#wakeBy(nextPathTryMs(this.#nodes.infos, first, this.#nowMs));
    for (const task of tasks) {
      if (this.#changes.length >= MAX_CHANGES) {
        this.#wakeAtMs = this.#nowMs;
        return;
      }
      const keeper = rules.keeperOf?.(task);
      const place = this.#placeOf(task, keeper, rules);
      if ("untilMs" in place) this.#wakeBy(place.untilMs);
      else if ("Kind" in place) this.#recordWait(task, place);
      else this.#assign(task, keeper, place, rules);
    }
  }

  #rulesOf(service: Service | undefined, first: Task): GroupRules {
    const view = this.#view;
    const nodes = this.#nodes;
    const nowMs = this.#nowMs;
    const unready = first.CreateOnly ? undefined : waitsFor(view, service?.ID);
    const keeps = service !== undefined && keepsContainers(service.Spec);
    const keeperOf = keeps ? keepersOf(view, service) : undefined;
    const hasOrder = service !== undefined && dependenciesOf(service.Spec).length > 0;
    const shares = isSharing(view, first);
    const steps = service && hasSharedSteps(first) ? new SharedSteps(view, service) : undefined;
    const group = new PlacementGroup(view, nodes.infos, this.#nodesById, first, nowMs, nodes);
    const pass = { view, group, claims: this.#claims, nowMs };
    const prefer = service && !unready ? preferenceOf(service, pass) : undefined;
    return { pass, unready, keepsContainers: keeps, keeperOf, hasOrder, shares, steps, prefer };
  }

  #placeOf(task: Task, keeper: Task | undefined, rules: GroupRules): Placed | Later | Wait {
    const { pass } = rules;
    const near = rules.prefer?.(task) ?? task;
    const request = keeper ? nearKeeper(near, keeper) : near;
    const place = rules.unready ?? rules.steps?.waitOf(task) ??
      (rules.shares ? this.#together.place(request, pass) : placeWithData(request, pass));
    // The order comes last, so that it hides no reason about the task's own data.
    const inOrder = rules.hasOrder && "info" in place ? waitsInOrder(this.#view, task) : undefined;
    this.#isDependent ||= inOrder !== undefined;
    return inOrder ?? place;
  }

  /** Gives a task its node, or revives the task whose container is kept there. */
  #assign(task: Task, keeper: Task | undefined, place: Placed, rules: GroupRules): void {
    const { info } = place;
    if (needsEditsFirst(this.#view, task, info.node.ID)) {
      if (!task.EditsRead) this.#changes.push(awaitingEdits(task, this.#now));
      return;
    }
    const isKept = rules.keepsContainers &&
      (keeper?.NodeID === info.node.ID || beginsKeeping(this.#view, info.node.ID));
    const plain = assigned(this.#view, task, place, this.#now, isKept);
    const old = keeper && isInPlace(keeper, plain) ? keeper : undefined;
    if (old && !isTerminal(old.Status.State)) {
      if (!task.AwaitsContainer) this.#changes.push(awaitingContainer(task, this.#now));
      return;
    }
    const object = rules.steps?.admit(plain) ?? plain;
    this.#claims.add(object);
    info.count(object, 1);
    this.#nodes.changed(info);
    this.#placed.push({ info, task: object });
    if (old) this.#changes.push(...revival(old, object, this.#nowMs));
    else this.#changes.push({ op: "update", table: "task", object });
  }

  #recordWait(task: Task, wait: Wait): void {
    // A node that has not reconnected yet may have room, so don't record an error yet. The
    // orchestrator would take the error to mean that no node has room. If this task replaces one on
    // a drained node, the orchestrator would then stop the old task before this one is ready.
    if (task.DesiredState === "ready" && task.Status.Err === undefined && this.#isEarly()) return;
    if (task.Wait && task.Status.Err === sentenceOf(wait)) return;
    const dueMs = refreshAtMs(task, wait);
    if (dueMs <= this.#nowMs) this.#changes.push(waiting(task, wait, this.#now));
    else this.#wakeBy(dueMs);
  }

  /** The scheduler counts the placed tasks again once their assignments are in the store. */
  #uncountPlaced(): void {
    for (const { info, task } of this.#placed) {
      info.count(task, -1);
      this.#nodes.changed(info);
    }
  }

  #wakeBy(atMs: number): void {
    this.#wakeAtMs = Math.min(this.#wakeAtMs, atMs);
  }

  /** Whether an active node has yet to report to this leader. */
  #isEarly(): boolean {
    return this.#awaitsNode ??= this.#nodes.infos.some(({ node }) =>
      isAwaited(node) && (node.Spec.Availability ?? "active") === "active"
    );
  }
}

/** Groups tasks by service and spec version: the oldest group first, each in the order of slots. */
function groupsInOrder(tasks: readonly Task[]): Task[][] {
  const bySlot = (a: Task, b: Task) => (a.Slot ?? 0) - (b.Slot ?? 0) || (a.ID < b.ID ? -1 : 1);
  return [...Map.groupBy(tasks, (task) => versionKey(task))]
    .map(([key, tasks]) => ({ key, tasks, since: oldest(tasks) }))
    .sort((a, b) => a.since < b.since ? -1 : a.since > b.since ? 1 : a.key < b.key ? -1 : 1)
    .map(({ tasks }) => tasks.sort(bySlot));
}

function oldest(tasks: readonly Task[]): string {
  return tasks.reduce((min, { CreatedAt }) => CreatedAt < min ? CreatedAt : min, "9");
}

/**
 * Returns the earliest time at which a pending task's `Status.Err` may be updated. That field tells
 * users why the task is still pending. The start and the end of work on its data show at once,
 * because other tasks and commands wait by them.
 */
function refreshAtMs(task: Task, next: Wait): number {
  if (!task.Wait || task.Status.Err === undefined) return 0;
  if ((task.Wait.Kind === "data-busy") !== (next.Kind === "data-busy")) return 0;
  return Date.parse(task.Status.Timestamp ?? "") + REASON_REFRESH_MS;
}

function isUnwanted(task: Task): boolean {
  return task.DesiredState === "shutdown" || task.DesiredState === "remove";
}

function assigned(
  view: View,
  task: Task,
  { info, generic, joins }: Placed,
  now: string,
  Kept: boolean,
): Task {
  const { Wait: _wait, AwaitsContainer: _awaits, EditsRead: _read, Status, ...rest } = task;
  const { Err: _err, ...status } = Status;
  const Publishing = publishingOn(view, task, info.node);
  const object: Task = {
    ...rest,
    ...(Kept && { Kept }),
    ...(Publishing && { Publishing }),
    NodeID: info.node.ID,
    ...(joins ? { Joins: joins } : {}),
    ...(generic.length > 0 ? { GenericResources: generic } : {}),
    Status: {
      ...status,
      State: "assigned",
      Timestamp: now,
      AppliedAt: now,
      Message: task.NodeID === undefined
        ? "scheduler assigned task to node"
        : "scheduler confirmed task can run on preassigned node",
    },
  };
  assertTransition("scheduler", task, object);
  return object;
}

/** Tells the orchestrator that the old task can stop. Its node's limits bound the wait. */
function awaitingContainer(
  { Wait: _, Status: { Err: __, ...status }, ...task }: Task,
  now: string,
): Change {
  const Status = { ...status, Timestamp: now, Message: "waits for its container to stop" };
  return { op: "update", table: "task", object: { ...task, Status, AwaitsContainer: true } };
}

/** Asks the leader to read the files of the task's project, and to give the task their edits. */
function awaitingEdits(task: Task, now: string): Change {
  const Status = { ...task.Status, Timestamp: now, Message: "waits for the files of its project" };
  return { op: "update", table: "task", object: { ...task, Status, EditsRead: "wanted" } };
}

/** An unchanged sentence keeps its time, which tells how long the task has waited. */
function waiting(task: Task, Wait: Wait, now: string): Change {
  const Err = sentenceOf(Wait);
  const Status = Err === task.Status.Err
    ? task.Status
    : { ...task.Status, Timestamp: now, Message: "pending task scheduling", Err };
  return { op: "update", table: "task", object: { ...task, Status, Wait } };
}

/** Ends a pending task that is no longer wanted. */
function dropped(task: Task, now: string): Change {
  const { Wait: _, Status: { Err: __, ...status }, ...rest } = task;
  const object: Task = {
    ...rest,
    Status: {
      ...status,
      State: "shutdown",
      Timestamp: now,
      AppliedAt: now,
      Message: "shutdown before it was scheduled",
    },
  };
  assertTransition("scheduler", task, object);
  return { op: "update", table: "task", object };
}
