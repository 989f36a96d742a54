/**
 * Orders the stops of a stack's tasks when a job needs their data at rest, as for a move or a
 * backup. A service stops after the services that depend on it, because they may still write to it.
 * The job's time limit bounds each wait.
 */
import { awaitedServices, dependenciesOf } from "../../../model/services/dependencies.ts";
import { projectOf } from "../../../model/stacks/project_home.ts";
import type { Service } from "../../../model/services/service.ts";
import { isSameStack } from "../../../model/services/sharing_group.ts";
import type { Task } from "../../../model/tasks/task.ts";
import { runsAtMostOnce } from "../../../model/tasks/task_endings.ts";
import { isUp } from "../../../model/tasks/task_restarts.ts";
import type { View } from "../../../model/view.ts";
import { whyRuledOut } from "../location/ruled_out.ts";
import { reservationOf, type ReservedMove, reservedMove } from "./reservation.ts";
import { volumeOffLimits } from "./switching.ts";

/** How often a task that waits for its turn is judged again. */
export const TURN_POLL_MS = 200;

/**
 * The moves of all data of the service's Compose project that are in their last phase, `switch`, in
 * which tasks must keep off the data. Empty if the service has no dependencies.
 */
export function projectSwitches(view: View, { Spec }: Service): ReservedMove[] {
  if (dependenciesOf(Spec).length === 0) return [];
  const project = projectOf(Spec);
  if (!project) return [];
  return [...view.all("volume")]
    .flatMap((volume) => reservedMove(volume) ?? [])
    .filter(({ Stops, Stack }) => Stops && Stack === project);
}

/** Caches the dependencies, so an instance is only valid for one state of the store. */
export class StopOrder {
  readonly #view: View;
  readonly #needs = new Map<string, ReadonlySet<Service>>();

  constructor(view: View) {
    this.#view = view;
  }

  /**
   * - `later`: the task must keep running until a service that depends on it has stopped.
   * - `ahead`: the task must stop now, because a service that it depends on waits for that.
   * - undefined: the order does not affect the task.
   */
  turnOf(task: Task): "later" | "ahead" | undefined {
    const service = this.#view.get("service", task.ServiceID ?? "");
    if (!service || !this.#leaves(service, task)) return undefined;
    const dependencyWaits = this.#hasStoppingDependency(service);
    // A task that only follows its project's data has no reason to stop yet.
    if (!dependencyWaits && !this.#mustStop(service, task)) return undefined;
    if (this.#hasLeavingDependent(service)) return "later";
    return dependencyWaits ? "ahead" : undefined;
  }

  #hasStoppingDependency(service: Service): boolean {
    return [...this.#needsOf(service)].some((dependency) =>
      [...this.#view.tasksOfService(dependency.ID)].some((task) => this.#mustStop(dependency, task))
    );
  }

  #hasLeavingDependent(service: Service): boolean {
    const dependencies = this.#needsOf(service);
    return [...this.#view.all("service")].some((other) => {
      if (!isSameStack(other.Spec, service.Spec)) return false;
      // Services that depend on each other stop together.
      if (dependencies.has(other) || !this.#needsOf(other).has(service)) return false;
      return [...this.#view.tasksOfService(other.ID)].some((task) => this.#leaves(other, task));
    });
  }

  #runs({ Status, NodeID = "" }: Task): boolean {
    return isUp(Status) && (this.#view.get("node", NodeID)?.Status.State ?? "down") !== "down";
  }

  /**
   * Whether a job stops the task. A stop for a failover or for wrong data does not count, and so
   * never waits, because each further write does harm.
   */
  #mustStop({ Hold }: Service, task: Task): boolean {
    if (!this.#runs(task)) return false;
    // A job stops a whole service with `Hold`, or the tasks of a volume that it has reserved.
    if (Hold === "stopped") return true;
    const busyVolume = volumeOffLimits(this.#view, task);
    return !!reservationOf(busyVolume)?.Stops;
  }

  /** Whether the task will stop: for a job, or to follow its project's data to another node. */
  #leaves(service: Service, task: Task): boolean {
    // The order leaves out the tasks of Swarm's job modes, and tasks that would not start again.
    if (!this.#runs(task) || task.JobIteration || runsAtMostOnce(service.Spec)) return false;
    return this.#mustStop(service, task) ||
      projectSwitches(this.#view, service).some(({ NodeID: From, To }) => {
        const target = this.#view.get("node", To);
        return From === task.NodeID && target && !whyRuledOut(this.#view, task, target);
      });
  }

  /** The services of its stack that a service depends on, also through others. */
  #needsOf(service: Service): ReadonlySet<Service> {
    const known = this.#needs.get(service.ID);
    if (known) return known;
    const direct = ({ Spec }: Service): Service[] =>
      awaitedServices(Spec).flatMap(({ name }) => this.#view.byName("service", name) ?? [])
        .filter((other) => isSameStack(other.Spec, Spec));
    const dependencies = new Set(direct(service));
    // The loop also visits the services that it adds.
    for (const dependency of dependencies) {
      for (const next of direct(dependency)) dependencies.add(next);
    }
    this.#needs.set(service.ID, dependencies);
    return dependencies;
  }
}
