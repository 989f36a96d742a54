/**
 * Before a move of data stops its tasks, the target node pulls their images. The tasks can then
 * start there as soon as the data has arrived, and a missing image fails the move while they run.
 */
import { FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import { dependenciesOf } from "@/src/model/services/dependencies.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { callWithRetries, type JobLink } from "../../jobs/job_link.calls.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";

const MAX_IMAGES = 10;
/** The time for all pulls of one move together. */
const PULLS_TIMEOUT_MS = 10 * 60_000;

/** The tasks that run on the node and mount the volume or folder `name`. */
export function runningTasksWith(view: View, name: string, nodeId: string): Task[] {
  return [...view.tasksOfNode(nodeId)].filter((task) =>
    task.Status.State === "running" && dataNames(task).includes(name)
  );
}

/**
 * Makes the target pull the images of the tasks that will follow the volumes and folders `names`.
 * @throws FleetError if a task with data lacks its image, because the move would stop it for good
 */
export async function pullImagesOnTarget(
  link: JobLink,
  move: VolumeMove,
  names: readonly string[],
): Promise<void> {
  const { store, signal } = link;
  const tasksWithData = names.flatMap((name) => runningTasksWith(store, name, move.From));
  const tasks = [...tasksWithData, ...dependentTasks(store, move)];
  const byImage = Map.groupBy(tasks, (task) => task.Spec.ContainerSpec?.Image ?? "");
  const signalWithTimeout = AbortSignal.any([signal, AbortSignal.timeout(PULLS_TIMEOUT_MS)]);
  const linkWithTimeout = { ...link, signal: signalWithTimeout };
  for (const [image, tasksOfImage] of [...byImage].slice(0, MAX_IMAGES)) {
    const task = tasksOfImage[0]!;
    const container = task.Spec.ContainerSpec;
    const auth = container?.PullOptions?.RegistryAuth;
    const args = auth === undefined ? { image } : { image, auth };
    try {
      await callWithRetries(linkWithTimeout, move.To, DATA_CALLS["volume-image"], args);
    } catch (error) {
      signal.throwIfAborted();
      // A task without data returns to its old node if the target lacks its image.
      if (!tasksWithData.includes(task)) continue;
      // The call asks for the node's own platform, so its failure says nothing about another one.
      if (settingsOf(container).platform) continue;
      throw missingImage(nameOfNode(store, move.To), task, error);
    }
  }
}

/**
 * The source's running tasks of services with `depends_on`, if a whole stack moves. They stop
 * before their dependencies, and start again on the target.
 */
function dependentTasks(view: View, move: VolumeMove): Task[] {
  return servicesOfProject(view, move.Stack ?? "")
    .filter((service) => dependenciesOf(service.Spec).length > 0)
    .flatMap((service) => [...view.tasksOfService(service.ID)])
    .filter((task) => task.NodeID === move.From && task.Status.State === "running");
}

/** The registry's long error comes last, because a stored sentence is cut at its end. */
function missingImage(node: string, task: Task, error: unknown): FleetError {
  const service = task.ServiceAnnotations?.Name;
  const reason = messageOf(error);
  return new FleetError(
    kindOf(error),
    withCause(
      `${node} cannot get the image of ${service}; bring it there, or stop the service first`,
      reason,
    ),
  );
}
