import { assert } from "@/src/base/assert.ts";
import { matches, parseConstraints } from "@/src/model/services/constraint.ts";
import { updateConfigOf } from "@/src/model/services/defaults.ts";
import { modeOf, replicasOf, type Service } from "@/src/model/services/service.ts";
import { isLaterLife } from "@/src/model/containers/kept_containers.ts";
import type { GenericResource } from "@/src/model/services/service_spec.ts";
import { compareStates, isTerminal } from "@/src/model/tasks/task_state.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import type { Applied } from "@/src/model/view.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";

/**
 * Checks every applied change independently of the code under test, and throws at the first
 * violated orchestration invariant.
 */
export class OrchestrationChecker {
  readonly #store: MemoryStore;
  /**
   * Ids of tasks that were rejected or whose node was lost. Their containers may keep running after
   * replacement tasks have started.
   */
  readonly #strays = new Set<string>();

  /**
   * Slots in which a task is being moved to another node. The new task starts before the old one
   * stops, so two tasks can run at once.
   */
  readonly #moving = new Set<string>();

  /**
   * Services whose update or rollback order is start-first. They can run two tasks in a slot at
   * once.
   */
  readonly #startingFirst = new Set<string>();

  constructor(store: MemoryStore) {
    this.#store = store;
    store.onApply((changes) => {
      const returned = changes.flatMap(({ table, object, previous }) =>
        table === "node" && previous?.Status.State === "down" && object.Status.State === "ready"
          ? object.ID
          : []
      );
      for (const change of changes) this.#check(change, returned);
      const slots = new Set<string>();
      const nodes = new Set<string>();
      for (const { table, object, op } of changes) {
        if (table !== "task" || op === "remove") continue;
        slots.add(`${object.ServiceID}|${placeOf(object)}`);
        if (object.NodeID) nodes.add(object.NodeID);
      }
      for (const slot of slots) this.#checkSlot(slot);
      for (const node of nodes) this.#checkNode(node);
    });
  }

  /** @param returned the ids of the nodes that come back in the same entry */
  #check({ table, object, previous, op }: Applied, returned: readonly string[]): void {
    if (table === "service" && op !== "remove") this.#noteOrder(object);
    if (table === "node") {
      if (op !== "remove" && object.Status.State !== "down") return;
      for (const task of this.#store.tasksOfNode(object.ID)) {
        if (!isTerminal(task.Status.State)) this.#strays.add(task.ID);
      }
      return;
    }
    if (table !== "task" || !previous) return;
    const [task, before] = [object, previous];
    // A task that has ended begins a new life in its kept container.
    if (isTerminal(before.Status.State) && isLaterLife(task.Status, before.Status)) {
      return void this.#strays.delete(task.ID);
    }
    assert(
      compareStates(before.Status.State, task.Status.State) <= 0,
      `${task.ID} went back from ${before.Status.State} to ${task.Status.State}`,
    );
    if (compareStates(before.DesiredState, task.DesiredState) > 0) this.#checkKept(task, returned);
    // The managers have given up on this task, so its successor may start while the old container
    // is still running.
    if (task.Status.State === "rejected" && before.Status.State !== "rejected") {
      this.#strays.add(task.ID);
    }
  }

  /** A shutdown is taken back only as the node returns, and if the slot has no task elsewhere. */
  #checkKept(task: Task, returned: readonly string[]): void {
    assert(returned.includes(task.NodeID!), `${task.ID} is desired ${task.DesiredState} again`);
    for (const other of this.#store.tasksOfService(task.ServiceID!)) {
      const isRival = other.Slot === task.Slot && other.NodeID !== task.NodeID &&
        other.JobIteration?.Index === task.JobIteration?.Index &&
        compareStates(other.DesiredState, "complete") <= 0;
      assert(!isRival, `${task.ID} is kept, although ${other.ID} replaces it`);
    }
  }

  /**
   * Throws if two tasks of a slot run at once, unless a task is being moved or the service uses
   * start-first.
   */
  #checkSlot(slot: string): void {
    const [serviceId = "", place] = slot.split("|");
    const tasks = [...this.#store.tasksOfService(serviceId)].filter((task) =>
      placeOf(task) === place && !isTerminal(task.Status.State) && !this.#strays.has(task.ID)
    );
    // A slot starts to count as moving when one of its tasks has the `Relocate` flag, and stops
    // when only one task is left. Checking only the flag would not be enough: the flag disappears
    // with the old task, and by then the new task may itself be moving.
    if (tasks.length < 2) this.#moving.delete(slot);
    else if (tasks.some(({ Relocate }) => Relocate)) this.#moving.add(slot);
    const programs = tasks.filter(hasProgram);
    if (programs.length < 2 || this.#moving.has(slot)) return;
    if (this.#startingFirst.has(serviceId)) return;
    throw new Error(`two tasks run in ${slotName(programs[0]!)}: ${programs.map(({ ID }) => ID)}`);
  }

  /**
   * Records whether the service uses start-first. The record is kept after the service is removed,
   * because a service can be removed in the middle of an update.
   */
  #noteOrder({ ID, Spec }: Service): void {
    const orders = [updateConfigOf(Spec, false).Order, updateConfigOf(Spec, true).Order];
    if (orders.includes("start-first")) this.#startingFirst.add(ID);
    else this.#startingFirst.delete(ID);
  }

  /**
   * Throws if a node's running tasks reserve more resources than the node offers, or publish the
   * same port. Also throws if a task was not assigned the generic resources that it reserved.
   */
  #checkNode(nodeId: string): void {
    const node = this.#store.get("node", nodeId);
    const offered = node?.Description?.Resources;
    let cpus = 0;
    let memory = 0;
    const claimed = new Map<string, number>();
    const ports = new Set<number>();
    for (const task of this.#store.tasksOfNode(nodeId)) {
      if (!hasProgram(task) || this.#strays.has(task.ID)) continue;
      const { NanoCPUs = 0, MemoryBytes = 0, GenericResources = [] } =
        task.Spec.Resources?.Reservations ?? {};
      cpus += NanoCPUs;
      memory += MemoryBytes;
      let missing = GenericResources.reduce((n, g) => n + (g.DiscreteResourceSpec?.Value ?? 0), 0);
      for (const resource of task.GenericResources ?? []) {
        const [key, count] = genericKey(resource);
        claimed.set(key, (claimed.get(key) ?? 0) + count);
        missing -= count;
      }
      assert(missing === 0, `${task.ID} runs with ${missing} generic resources too few`);
      for (const port of task.EndpointSpec?.Ports ?? []) {
        assert(!ports.has(port.PublishedPort!), `port ${port.PublishedPort} twice on ${nodeId}`);
        ports.add(port.PublishedPort!);
      }
    }
    assert(
      cpus <= (offered?.NanoCPUs ?? 0),
      `${nodeId} has ${cpus} of ${offered?.NanoCPUs} booked`,
    );
    assert(
      memory <= (offered?.MemoryBytes ?? 0),
      `${nodeId} has ${memory} bytes of ${offered?.MemoryBytes} booked`,
    );
    const offers = new Map<string, number>();
    for (const resource of offered?.GenericResources ?? []) {
      const [key, count] = genericKey(resource);
      offers.set(key, (offers.get(key) ?? 0) + count);
    }
    for (const [key, count] of claimed) {
      assert(count <= (offers.get(key) ?? 0), `${nodeId} has ${count} of ${key} booked`);
    }
  }
}

function hasProgram(task: Task): boolean {
  return compareStates(task.Status.State, "starting") >= 0 && !isTerminal(task.Status.State);
}

/**
 * Returns a generic resource's key and amount. Each named resource has a unique key and an amount
 * of 1.
 */
function genericKey(
  { NamedResourceSpec, DiscreteResourceSpec }: GenericResource,
): [string, number] {
  return NamedResourceSpec
    ? [`${NamedResourceSpec.Kind}=${NamedResourceSpec.Value}`, 1]
    : [DiscreteResourceSpec?.Kind ?? "", DiscreteResourceSpec?.Value ?? 0];
}

function placeOf(task: Task): string {
  return String(task.Slot ?? task.NodeID);
}

/**
 * Describes how a service's tasks differ from its spec; empty if there is no difference. Tasks on
 * the `dead` nodes count as missing until they are replaced on other nodes.
 */
export function deviations(
  store: MemoryStore,
  service: Service,
  dead: ReadonlySet<string> = new Set(),
): string[] {
  const all = [...store.tasksOfService(service.ID)];
  const tasks = all.filter(({ NodeID }) => !dead.has(NodeID ?? ""));
  const live = tasks.filter((task) =>
    compareStates(task.DesiredState, "complete") <= 0 && !isTerminal(task.Status.State)
  );
  const wrong: string[] = [];
  const expect = (ok: boolean, sentence: string) => {
    if (!ok) wrong.push(`${service.ID}: ${sentence}`);
  };
  const places = new Set(live.map(placeOf));
  expect(places.size === live.length, "a slot has two live tasks");
  for (const task of tasks) {
    expect(
      isTerminal(task.Status.State) || live.includes(task),
      `${task.ID} still ${task.Status.State}, desired ${task.DesiredState}`,
    );
  }
  switch (modeOf(service.Spec)) {
    case "replicated":
      expect(live.length === replicasOf(service.Spec), `${live.length} live tasks`);
      for (const { ID, Status } of live) {
        expect(Status.State === "running", `${ID} ${Status.State}`);
      }
      break;
    case "global": {
      const constraints = parseConstraints(service.Spec.TaskTemplate?.Placement?.Constraints ?? []);
      const fitting = [...store.all("node")].filter((node) =>
        node.Spec.Availability === "active" && !dead.has(node.ID) &&
        constraints.every((c) => matches(c, node))
      );
      expect(live.length === fitting.length, `${live.length} tasks on ${fitting.length} nodes`);
      for (const node of fitting) expect(places.has(node.ID), `nothing on ${node.ID}`);
      for (const { ID, Status } of live) {
        expect(Status.State === "running", `${ID} ${Status.State}`);
      }
      break;
    }
    case "replicated-job": {
      const total = service.Spec.Mode?.ReplicatedJob?.TotalCompletions ?? 1;
      const done = new Set(
        all.filter((task) =>
          task.Status.State === "complete" &&
          task.JobIteration?.Index === service.JobStatus?.JobIteration.Index
        ).map((task) => task.Slot),
      );
      expect(done.size === total, `${done.size} of ${total} completions`);
      expect(live.length === 0, `${live.length} tasks still live`);
      break;
    }
    case "global-job":
      expect(live.length === 0, `${live.length} tasks still live`);
      break;
  }
  return wrong;
}
