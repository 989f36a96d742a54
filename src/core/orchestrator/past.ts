/**
 * Only its tasks show what a service has done, and restores remove them. These functions note the
 * facts and write them back as ended tasks, so that the usual rules start only what ran before.
 */
import { restartPolicyOf } from "../../model/services/defaults.ts";
import { dependenciesOf, type ServiceDependency } from "../../model/services/dependencies.ts";
import { timeText } from "../../model/meta.ts";
import { failedIn, hadEnded, type PastTask } from "../../model/tasks/past_task.ts";
import { workingSchedule } from "../../model/services/schedule.ts";
import { isJobMode, modeOf, type Service } from "../../model/services/service.ts";
import { ownerNames } from "../../model/services/sharing.ts";
import { isEvicted, type Task } from "../../model/tasks/task.ts";
import { mayFinish } from "../../model/tasks/task_endings.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Change, View } from "../../model/view.ts";
import { hasOldSpec } from "./dirty.ts";
import { newTask } from "./new_task.ts";
import type { Situation } from "./outcome.ts";
import { mayMove } from "./restart.ts";
import { iterationOf } from "./runs.ts";
import { isLive, slotsOf } from "./slots.ts";

const keyOf = ({ Slot, NodeID }: Pick<Task, "Slot" | "NodeID">): string => String(Slot ?? NodeID);

/** The last task of each slot whose program has ended by itself, and gets no successor. */
export function endedTasks(view: View, service: Service): Task[] {
  const isJob = isJobMode(modeOf(service.Spec));
  // Only its schedule starts such a job.
  if (isJob && service.Schedule) return [];
  const tasks = [...view.tasksOfService(service.ID)].filter(({ DesiredState, JobIteration }) =>
    DesiredState !== "remove" && (JobIteration?.Index ?? 0) === iterationOf(service)
  );
  const isComplete = ({ Status }: Task) => Status.State === "complete";
  return slotsOf(tasks, keyOf).flatMap(({ tasks }) => {
    const last = tasks[0]!;
    if (isJob && tasks.some(isComplete)) return tasks.find(isComplete)!;
    const hasEnded = isComplete(last) || (last.Status.State === "failed" && !isEvicted(last));
    // A server that has used up its restarts gets new attempts.
    const isFinal = isComplete(last)
      ? mayFinish(service.Spec)
      : restartPolicyOf(service.Spec).Condition === "none";
    return hasEnded && isFinal && !tasks.some(isLive) && !hasOldSpec(service, last) ? last : [];
  });
}

export function pastOf(view: View, services: readonly Service[]): PastTask[] {
  return services.filter(({ OneOff }) => !OneOff).flatMap((service) => {
    const about = ({ Slot, NodeID }: Task) => ({
      Service: service.Spec.Name!,
      ...(Slot !== undefined && { Slot }),
      ...(NodeID && { NodeID }),
    });
    const ended = endedTasks(view, service).map((task): PastTask => {
      const { State, Timestamp: At, Err } = task.Status;
      return {
        ...about(task),
        State: State === "complete" ? State : "failed",
        ...(At && { At }),
        ...(Err && { Err }),
      };
    });
    if (ended.length > 0 || dependenciesOf(service.Spec).length === 0) return ended;
    const started = [...view.tasksOfService(service.ID)].find((task) =>
      task.RunningAt && !hasOldSpec(service, task)
    );
    return started ? [{ ...about(started), State: "shutdown" as const }] : [];
  });
}

/**
 * The changes that give the services this past. With `isRewound`, the data has gone back too, so
 * work that has ended since then must be done again.
 */
export function restorePast(
  situation: Situation,
  services: readonly Service[],
  { past, isRewound }: { readonly past: readonly PastTask[]; readonly isRewound: boolean },
): Change[] {
  const { view } = situation;
  const byService = Map.groupBy(past, ({ Service }) => Service);
  // `volumes_from` needs the owner's container, which only a real task has.
  const owners = services.flatMap(({ Spec }) => ownerNames(Spec.TaskTemplate));
  const staysDown = ({ name }: ServiceDependency) => {
    const other = view.byName("service", name);
    return !other || other.Spec.Mode?.Replicated?.Replicas === 0 || !!workingSchedule(other.Spec) ||
      failedIn(byService.get(name)).length > 0;
  };
  return services.flatMap((service) => {
    const name = service.Spec.Name!;
    const [own, tasks] = [byService.get(name) ?? [], [...view.tasksOfService(service.ID)]];
    const [then, now] = [own.filter(hadEnded), endedTasks(view, service)];
    const [slotsThen, slotsNow] = [new Set(then.map(keyOf)), new Set(now.map(keyOf))];
    const isSame = new Set(now.map((task) => `${keyOf(task)} ${task.Status.State}`));
    const lacking = then.filter((one) =>
      !owners.includes(name) && !isSame.has(`${keyOf(one)} ${one.State}`)
    );
    const cleared = new Set([
      ...lacking.map(keyOf),
      ...isRewound ? slotsNow.difference(slotsThen) : [],
    ]);
    // Without a sign of its earlier start, the service would wait for such a dependency for ever.
    const needsSign = dependenciesOf(service.Spec).some(staysDown) && mayMove(service) &&
      !tasks.some((task) => task.RunningAt && task.DesiredState !== "remove");
    const added = [...lacking, ...own.filter((one) => needsSign && !hadEnded(one))];
    return [
      ...tasks.filter((task) => cleared.has(keyOf(task))).map(removal),
      ...added.flatMap((one) => creation(situation, service, one)),
    ];
  });
}

const removal = (task: Task): Change =>
  isTerminal(task.Status.State)
    ? { op: "remove", table: "task", id: task.ID }
    : { op: "update", table: "task", object: { ...task, DesiredState: "remove" } };

function creation(situation: Situation, service: Service, past: PastTask): Change[] {
  const { State, Slot: slot, NodeID = "", At = timeText(situation.nowMs), Err } = past;
  const node = situation.view.get("node", NodeID);
  if (slot === undefined && !node) return [];
  const place = { ...(slot !== undefined && { slot }), ...(node && { nodeId: NodeID }) };
  const { NetworksAttachments: _, ...object } = newTask(situation, service, place, {
    DesiredState: State === "complete" && service.JobStatus ? State : "shutdown",
    Status: { State, Timestamp: At, Message: "ended before the restore", ...(Err && { Err }) },
    ...(!hadEnded(past) && { RunningAt: At }),
  });
  return [{ op: "create", table: "task", object }];
}
