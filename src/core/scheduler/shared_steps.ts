/**
 * The `pre_start` steps without `per_replica` run in one replica, while the others wait. They can
 * prepare data, so they run once more on each further node if the service has any.
 */
import { settingsOf } from "../../model/containers/container_settings.ts";
import type { Service } from "../../model/services/service.ts";
import type { Task } from "../../model/tasks/task.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { compareStates, isTerminal } from "../../model/tasks/task_state.ts";
import type { View } from "../../model/view.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { hasSpecOf, isCurrent, tasksOf } from "./dependencies.ts";

const WAIT: Wait = { Kind: "dependency", Problem: "waiting for the pre_start of another replica" };

const placeOf = ({ Slot, NodeID }: Task): number | string | undefined => Slot ?? NodeID;

const hasStarted = ({ RunningAt, Status }: Task): boolean =>
  RunningAt !== undefined || Status.State === "complete";

export const hasSharedSteps = ({ Spec, CreateOnly }: Task): boolean =>
  !CreateOnly && (settingsOf(Spec.ContainerSpec).pre_start ?? []).some((one) => !one.per_replica);

/** The state of a service's steps during one pass of the scheduler. */
export class SharedSteps {
  /** For each replica, the last task that has started, if it has the present spec. */
  readonly #passed: readonly Task[];
  /** A task that has a node, and has yet to get through the steps. */
  #runner: Task | undefined;

  constructor(view: View, service: Service) {
    const all = tasksOf(view, service).toSorted((a, b) => a.CreatedAt < b.CreatedAt ? -1 : 1);
    const isNew = (task: Task) => isCurrent(service, task) && hasSpecOf(service, task);
    const last = new Map(all.filter(hasStarted).map((task) => [placeOf(task), task]));
    this.#passed = [...last.values()].filter(isNew);
    // A replacement that is tried again may wait for its turn, which a pending task can have.
    const awaitsTurn = (task: Task) =>
      task.DesiredState === "ready" && task.RestartCount !== undefined &&
      last.get(placeOf(task))?.DesiredState === "running";
    this.#runner = all.find((task) =>
      compareStates(task.Status.State, "assigned") >= 0 &&
      !isTerminal(task.Status.State) && !["shutdown", "remove"].includes(task.DesiredState) &&
      !hasStarted(task) && !task.SkipsSteps && !task.CreateOnly && !awaitsTurn(task) && isNew(task)
    );
  }

  /** Why a pending task must not get a node yet. */
  waitOf(task: Task): Wait | undefined {
    return this.#runner && placeOf(this.#runner) !== placeOf(task) ? WAIT : undefined;
  }

  /** Returns a task that has just got its node, with the mark if it can skip the steps. */
  admit(task: Task): Task {
    const hasData = dataNames(task).length > 0;
    const isDone = this.#passed.some((other) =>
      placeOf(other) !== placeOf(task) && (!hasData || other.NodeID === task.NodeID)
    );
    if (isDone) return { ...task, SkipsSteps: true };
    this.#runner = task;
    return task;
  }
}
