/**
 * Gives the old version a second try after a safe update's way back. If it fails with originals
 * that were edited before the update, it gets the stored copies from before the edits, and the same
 * deployment is judged again.
 */
import { nextSpecVersion } from "@/src/core/control/new_spec.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import { originalsOfNextTask } from "@/src/model/project_files/originals.ts";
import { forced, isPaused, type Service } from "@/src/model/services/service.ts";
import { mayFinish } from "@/src/model/tasks/task_endings.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment, Progress } from "../../records/model/stack.ts";
import { withoutEdits } from "../model/way_back.ts";

/**
 * Returns the deployment reopened for another try, if it is a failed way back whose services mount
 * edited files. Any other deployment is returned unchanged.
 *
 * The failed services get their copies first. The others get theirs only if that is not enough,
 * because a service can fail on another one's file. Each try withdraws an edit, so the tries end.
 */
export function maybeFallBackToCopies(tx: Transaction, deployment: Deployment): Deployment {
  if (!deployment.IsWayBack || deployment.Result !== "failed") return deployment;
  const services = deployment.Services.flatMap(({ ID }) => tx.get("service", ID) ?? []);
  // A newer job, such as another update, has locked a service and decides what happens to it.
  if (services.some((service) => service.Hold)) return deployment;
  const withEdits = services.filter(mountsEdits);
  if (withEdits.length === 0) return deployment;
  // A deployment notes a `Reason` for each service that has failed.
  const hasFailed = (service: Service): boolean =>
    deployment.Services.some(({ ID, Reason }) => ID === service.ID && Reason !== undefined);
  const suspects = withEdits.some(hasFailed) ? withEdits.filter(hasFailed) : withEdits;
  // `Originals` lists the project's own files that a service mounts. The edited ones are withdrawn.
  for (const service of suspects) {
    tx.update("service", { ...service, Originals: withoutEdits(service.Originals!) });
  }
  for (const service of services) {
    // A service that has failed on another one's file keeps its files, but must start again.
    const needsNewTry = hasFailed(service) && !restartsByItself(service);
    if (suspects.includes(service) || needsNewTry) maybeReplaceTasks(tx, service.ID);
  }
  return reopened(tx, deployment);
}

function mountsEdits(service: Service): boolean {
  return originalsOfNextTask(service)?.Files.some((file) => file.IsEdited) ?? false;
}

/**
 * Whether the restart policy keeps starting the failed service. It then needs no rollout, which
 * would pause if it began before the other services are back.
 */
function restartsByItself(service: Service): boolean {
  const policy = service.Spec.TaskTemplate?.RestartPolicy;
  if (policy?.Condition === "none" || policy?.MaxAttempts) return false;
  return !isPaused(service);
}

/**
 * Gives the service new containers, unless that would start a scheduled run or repeat finished
 * work.
 */
function maybeReplaceTasks(tx: Transaction, serviceId: string): void {
  const service = tx.get("service", serviceId)!;
  if (service.Schedule || hasFinished(tx, service)) return;
  // `UpdateStatus` goes because the failed rollout may be paused. `RestartsFrom` goes because it
  // marks a plain restart, which could keep the old container.
  const { UpdateStatus: _rollout, RestartsFrom: _restarts, ...rest } = service;
  const SpecVersion = nextSpecVersion(service);
  tx.update("service", { ...rest, Spec: forced(service.Spec), SpecVersion });
}

function hasFinished(view: View, service: Service): boolean {
  const [newest] = [...view.tasksOfService(service.ID)]
    .sort((a, b) => a.CreatedAt < b.CreatedAt ? 1 : -1);
  return mayFinish(service.Spec) && newest?.Status.State === "complete";
}

/** The deployment without its result, and with a new deadline after its full timeout. */
function reopened(tx: Transaction, deployment: Deployment): Deployment {
  const { Reason: _reason, ReachedAt: _reachedAt, ...rest } = deployment;
  return {
    ...rest,
    Step: "judge",
    Result: "deploying",
    Until: timeText(tx.nowMs + deployment.TimeoutMs),
    Services: deployment.Services.map((progress) => waiting(tx, progress)),
  };
}

/** Resets a service's progress, so that the deployment waits for its present spec. */
function waiting(view: View, progress: Progress): Progress {
  const { Reason: _reason, Trouble: _trouble, Finding: _finding, ...rest } = progress;
  const Spec = view.get("service", progress.ID)?.SpecVersion?.Index ?? 0;
  return { ...rest, Spec, State: "waiting" };
}
