/**
 * Under Compose's rules, `docker stop` and `docker kill` hold until somebody starts the container.
 * The task stays `running` and is down, so it keeps its container, addresses and data. To start it,
 * the leader restarts its service, or shuts the task down so that the slot gets its next one.
 */
import { followsCompose } from "./compose_labels.ts";
import { isOneOff } from "./one_off.ts";
import type { Task } from "./task.ts";

/** Only a manager repeats a job, and the client of a one-off container waits for its end. */
export const holdsStops = ({ ServiceAnnotations: service, JobIteration }: Task): boolean =>
  followsCompose(service?.Labels) && !JobIteration && !isOneOff(service);

/** Whether a task that should run is stopped at its engine. */
export const isStoppedAtEngine = (
  { DesiredState, Status }: Pick<Task, "DesiredState" | "Status">,
): boolean => DesiredState === "running" && Status.State === "running" && !!Status.StoppedAt;
