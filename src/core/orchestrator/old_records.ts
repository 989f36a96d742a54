/** Guesses which services had finished, for the converters of backups and checkpoints of 0.3.0. */
import { dependenciesOf } from "../../model/services/dependencies.ts";
import { timeMs } from "../../model/meta.ts";
import type { PastTask } from "../../model/tasks/past_task.ts";
import { workingSchedule } from "../../model/services/schedule.ts";
import { isJobMode, modeOf, replicasOf } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { mayFinish } from "../../model/tasks/task_endings.ts";
import type { View } from "../../model/view.ts";
import { endedTasks } from "./past.ts";

/**
 * A service counts as finished if it is a job, if another service waits for its end, or if it has
 * finished by now and was not running at `thenMs`. `known` is the past of services that are gone.
 */
export function guessedPast(
  view: View,
  specs: readonly ServiceSpec[],
  thenMs: number,
  known: readonly PastTask[] = [],
): PastTask[] {
  const awaited = specs.flatMap(dependenciesOf)
    .filter(({ condition }) => condition === "service_completed_successfully").map(({ name }) =>
      name
    );
  return specs.flatMap((spec) => {
    const [Service, isJob] = [spec.Name!, isJobMode(modeOf(spec))];
    const now = view.byName("service", Service);
    const ended = now ? endedTasks(view, now) : [];
    const wasRunning = ended.some(({ RunningAt, Status }) =>
      RunningAt && timeMs(RunningAt) < thenMs && thenMs < timeMs(Status.Timestamp)
    );
    const hasFinished = ended.some(({ Status }) => Status.State === "complete") ||
      known.some((one) => one.Service === Service && one.State === "complete");
    const isDone = !wasRunning &&
      (isJob
        ? !workingSchedule(spec)
        : mayFinish(spec) && (hasFinished || awaited.includes(Service)));
    const State = isDone ? "complete" : "shutdown";
    return placesOf(view, spec).slice(0, isDone ? undefined : 1).map((place) => ({
      Service,
      State,
      ...place,
    }));
  });
}

function placesOf(view: View, spec: ServiceSpec): Pick<PastTask, "Slot" | "NodeID">[] {
  const { Global, GlobalJob, ReplicatedJob: job } = spec.Mode ?? {};
  if (Global || GlobalJob) {
    return [...view.all("node")].map(({ ID }) => ID).sort().map((NodeID) => ({ NodeID }));
  }
  const length = job ? job.TotalCompletions ?? job.MaxConcurrent ?? 1 : replicasOf(spec);
  return Array.from({ length }, (_, i) => ({ Slot: job ? i : i + 1 }));
}
