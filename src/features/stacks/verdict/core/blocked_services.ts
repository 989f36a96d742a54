/**
 * Recognises a service that will not start until a person acts, so that its deployment fails at
 * once and not at its timeout. There are three causes: nodes refuse to start its tasks, no node
 * suits it, or it waits for a service that will not come.
 */
import { awaitedBy, dependenciesOf, isOptional } from "@/src/model/services/dependencies.ts";
import { timeMs } from "@/src/model/meta.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { failedForGood } from "@/src/model/tasks/task_endings.ts";
import type { View } from "@/src/model/view.ts";
import type { Deployment } from "../../records/model/stack.ts";
import { MAX_SENTENCE_CHARS } from "../../versions/core/keep_version.ts";
import { lacksNodeForGood, lacksNodeOfGlobal } from "../../placement/core/try_placement.ts";
import { wantsNoTasks } from "@/src/model/services/stopped.ts";
import { finalRefusal, isMisfit, refusalWithoutRetry } from "./refused_tasks.ts";

/**
 * Why the service will not start, however long the deployment waits. Undefined if it still may.
 * @param tasks the service's tasks with its current spec
 */
export function hopelessCause(
  view: View,
  deployment: Deployment,
  service: Service,
  tasks: readonly Task[],
): string | undefined {
  if (!mayFailEarly(deployment, service)) return undefined;
  const cause = lastingRefusal(deployment, service, tasks) ??
    lackOfNode(view, service, tasks) ??
    deadDependency(view, deployment, service, tasks);
  return cause?.slice(0, MAX_SENTENCE_CHARS);
}

function mayFailEarly(deployment: Deployment, service: Service): boolean {
  const awaitsResult = deployment.Step === "judge";
  // A takeover from Compose and a safe update (`FailsFast`) have their own limit, and a scheduled
  // service gets another try at its next run.
  return awaitsResult && !deployment.FailsFast && !service.Schedule;
}

/** The error with which a node has refused to start the service, if no further try can succeed. */
function lastingRefusal(
  deployment: Deployment,
  service: Service,
  tasks: readonly Task[],
): string | undefined {
  const telling = tasks.filter((task) => tellsAboutDeployment(task, deployment, service));
  // A replica is known by its slot number, or in a global service by its node.
  const tasksByReplica = Map.groupBy(telling, ({ Slot, NodeID }) => Slot ?? NodeID);
  const refused = tasksByReplica.values().map(finalRefusal).find(Boolean) ??
    refusalWithoutRetry(service, telling);
  return refused?.Status.Err;
}

function tellsAboutDeployment(task: Task, deployment: Deployment, service: Service): boolean {
  // With a Git repository, a commit often comes before its image, so a pull may work later.
  const isFromGit = service.Spec.Labels?.[REPO_LABEL] !== undefined;
  if (isFromGit && task.Status.Fault?.Pull) return false;
  // Only tasks since the deployment's start count, because the person may have mended the cause.
  const beganMs = timeMs(deployment.Until) - deployment.TimeoutMs;
  return timeMs(task.CreatedAt) >= beganMs;
}

/** Why no node of the cluster will ever suit the service. */
function lackOfNode(view: View, service: Service, tasks: readonly Task[]): string | undefined {
  const waiting = tasks.find(isMisfit);
  // A global service that no node suits gets no task at all, so no task can show the reason.
  if (!waiting) return tasks.length === 0 ? lacksNodeOfGlobal(view, service) : undefined;
  // "For good" means that not even the return of all lost nodes would help.
  return lacksNodeForGood(view, service) ? waiting.Status.Err : undefined;
}

/**
 * Why a required service that the tasks wait for will not come. A dependency that fails within the
 * same deployment is left to `deployment_verdict.ts`, which fails its dependents with it.
 */
function deadDependency(
  view: View,
  { Services }: Deployment,
  { Spec }: Service,
  tasks: readonly Task[],
): string | undefined {
  const awaited = new Set(tasks.flatMap(awaitedBy));
  for (const { name } of dependenciesOf(Spec)) {
    if (!awaited.has(name) || isOptional(Spec, name)) continue;
    const dependency = view.byName("service", name);
    if (!dependency) return `it waits for ${name}, which does not exist: deploy that service too`;
    // These rest only for a while: until their next run, or until the job that holds them ends.
    if (dependency.Schedule || dependency.Hold) continue;
    if (wantsNoTasks(dependency.Spec)) {
      return `it waits for ${name}, which has no replicas: start it, or take it out of depends_on`;
    }
    const isOutside = !Services.some(({ ID }) => ID === dependency.ID);
    if (isOutside && failedForGood(dependency.Spec, view.tasksOfService(dependency.ID))) {
      return `it waits for ${name}, which has failed: see "fleet diagnose ${name}"`;
    }
  }
  return undefined;
}
