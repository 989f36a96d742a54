/**
 * Decides whether a service has reached the state that a command waits for: it has started, meets
 * the `depends_on` of other services, or has got rid of surplus containers.
 */
import { presentTasks, readinessOf, replicaReadiness } from "@/src/core/orchestrator/readiness.ts";
import { projectLabels, SERVICE_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { composeName } from "@/src/model/containers/container_name.ts";
import {
  awaitedBy,
  type Condition,
  dependenciesOf,
  isOptional,
} from "@/src/model/services/dependencies.ts";
import { timeMs } from "@/src/model/meta.ts";
import { hasStarted, type Readiness } from "@/src/model/services/readiness.ts";
import type { Service } from "@/src/model/services/service.ts";
import { memberNames } from "@/src/model/services/sharing.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";
import type { Verdict } from "../operation.model.ts";
import { causeSuffix, withCause } from "@/src/base/errors.ts";

const WORST_FIRST = ["failed", "unmet", "waiting"] as const;

/**
 * Makes a verdict. `met` is success, and its lines are warnings. `unmet` means that the service has
 * started, but fails another service's `depends_on`. Undefined lines are left out.
 */
export function verdict(Result: Verdict["Result"], ...lines: (string | undefined)[]): Verdict {
  return { Result, Lines: lines.filter((line) => line !== undefined) };
}

/** Combines verdicts into the worst result, with the lines of the verdicts that have it. */
export function worstVerdict(verdicts: readonly Verdict[]): Verdict {
  const worst = WORST_FIRST.find((result) => verdicts.some(({ Result }) => Result === result)) ??
    "met";
  const Lines = verdicts.flatMap(({ Result, Lines }) => Result === worst ? Lines : []);
  return { Result: worst, Lines };
}

/** One entry of a `depends_on`. */
export interface DependsOnEntry {
  readonly condition: Condition;
  readonly required: boolean;
}

/** The `depends_on` entries of these services, grouped by the name of the service depended on. */
export function needsOf(
  view: View,
  services: readonly { ID: string }[],
): Map<string, DependsOnEntry[]> {
  const needs = services.flatMap(({ ID }) => {
    const spec = view.get("service", ID)?.Spec ?? {};
    return dependenciesOf(spec).map((dependency) => ({
      ...dependency,
      required: !isOptional(spec, dependency.name),
    }));
  });
  return Map.groupBy(needs, ({ name }) => name);
}

/** A replica's readiness, with the names that Docker Compose would use in a message. */
interface Replica extends Readiness {
  /** The container's name under Compose, or else the service's name. */
  readonly name: string;
  /** The service's key in the compose file, or else its name. */
  readonly key: string;
  readonly exitCode: number;
  readonly logsHint: string;
}

export function describeReplica(view: View, { Spec }: Service, readiness: Readiness): Replica {
  const { Status, Slot = 1 } = view.get("task", readiness.Task ?? "") ?? {};
  const containerName = composeName({ Spec: Spec.TaskTemplate!, Slot, ServiceAnnotations: Spec });
  const composeKey = containerName && projectLabels(Spec.Name!, Spec.Labels)[SERVICE_LABEL];
  const key = composeKey || Spec.Name!;
  return {
    ...readiness,
    key,
    name: containerName ?? key,
    exitCode: Status?.ContainerStatus?.ExitCode ?? 0,
    logsHint: `see "fleet ${containerName ? "compose " : ""}logs ${key}"`,
  };
}

/** A warning if the replica has crashed, and else undefined. */
function crashLine({ State, name, exitCode, logsHint }: Replica): string | undefined {
  if (State === "restarting") return `${name} is restarting: ${logsHint}`;
  if (State === "failed") return `${name} exited with code ${exitCode}: ${logsHint}`;
  return undefined;
}

/**
 * Whether all replicas have started. As with Compose, a container that crashes has started, and
 * only a container that cannot start has failed.
 * @param sinceMs when the start was requested
 */
export function started(view: View, service: Service, sinceMs: number): Verdict {
  if (service.Schedule || isStopped(service.Spec)) return verdict("met");
  const verdicts = replicaReadiness(view, service, sinceMs).map((readiness) =>
    replicaStarted(view, describeReplica(view, service, readiness), sinceMs)
  );
  return worstVerdict(verdicts);
}

function replicaStarted(view: View, replica: Replica, sinceMs: number): Verdict {
  const { name, State, Reason } = replica;
  const task = view.get("task", replica.Task ?? "");
  const hookFailure = task?.Status.Fault?.Hook;
  if (hookFailure && isUp(task.Status) && timeMs(task.CreatedAt) >= sinceMs) {
    return verdict("failed", `${name} runs, but its ${hookFailure}`);
  }
  if (State === "blocked") return verdict("failed", withCause(`${name} does not start`, Reason));
  if (State === "stopped") return verdict("met", `${name} is ${Reason}`);
  return hasStarted(replica) ? verdict("met", crashLine(replica)) : verdict("waiting", Reason);
}

/**
 * Whether the service is healthy or has completed, as far as other services need that. Compose
 * checks the conditions of `depends_on` at each start, even for a service that runs.
 */
export function meetsNeeds(
  view: View,
  service: Service,
  needs: readonly DependsOnEntry[] = [],
): Verdict {
  const checked = needs.filter(({ condition }) => condition !== "service_started");
  if (checked.length === 0 || service.Schedule || isStopped(service.Spec)) return verdict("met");
  const verdicts = replicaReadiness(view, service).flatMap((readiness) => {
    const replica = describeReplica(view, service, readiness);
    return checked.map((need) => replicaMeetsNeed(replica, need));
  });
  return worstVerdict(verdicts);
}

function replicaMeetsNeed({ State, name, key, exitCode }: Replica, need: DependsOnEntry): Verdict {
  const needsHealth = need.condition === "service_healthy";
  if (State === "finished" || (needsHealth && State === "running")) return verdict("met");
  const hasFailed = State === "failed" || (needsHealth && State === "unhealthy");
  if (!hasFailed) return verdict("waiting");

  const failure = State === "failed" ? `exited (${exitCode})` : "is unhealthy";
  const line = needsHealth
    ? `dependency failed to start: container ${name} ${failure}`
    : `service "${key}" didn't complete successfully: exit ${exitCode}`;
  return need.required ? verdict("unmet", line) : verdict("met", `${line}; it is optional`);
}

/**
 * Whether the members of the service `owner` have restarted after it. A "member" is a service that
 * shares the owner's namespaces, as with `network_mode: service:vpn`, so it must restart whenever
 * the owner does. A member that cannot restart is only a warning.
 */
export function followed(view: View, owner: Service, sinceMs: number): Verdict {
  const names = new Set(memberNames(owner.Spec));
  const verdicts: Verdict[] = [];
  // The set grows during the loop, because a member can have members of its own.
  for (const name of names) {
    const member = view.byName("service", name);
    // A member without a task has nothing to restart. Its own deployment judges its first start.
    if (!member || [...view.tasksOfService(member.ID)].length === 0) continue;
    for (const nested of memberNames(member.Spec)) names.add(nested);
    verdicts.push(memberFollowed(view, member, sinceMs));
  }
  return worstVerdict(verdicts);
}

function memberFollowed(view: View, member: Service, sinceMs: number): Verdict {
  const replica = describeReplica(view, member, readinessOf(view, member, sinceMs));
  const awaited = awaitedStates(view, replica);
  const startsSoon = awaited.length > 0 &&
    awaited.every((state) => ["starting", "checking", "running"].includes(state));
  if (startsSoon || replica.State === "starting") return verdict("waiting");
  if (replica.State === "waiting" || replica.State === "blocked") {
    return verdict("met", withCause(`${replica.name} has not started`, replica.Reason));
  }
  return verdict("met", crashLine(replica));
}

/** The states of the services that a replica waits for. A missing service counts as stopped. */
export function awaitedStates(view: View, replica: Readiness): Readiness["State"][] {
  const task = view.get("task", replica.Task ?? "");
  if (!task) return [];
  return awaitedBy(task).map((name) => {
    const dependency = view.byName("service", name);
    return dependency ? readinessOf(view, dependency).State : "stopped";
  });
}

/**
 * Met when the containers of removed replicas have ended, and the containers that must only be
 * created, without a start, exist.
 */
export function removalAndCreationVerdict(view: View, serviceId: string): Verdict {
  const service = view.get("service", serviceId);
  const present = presentTasks(view, serviceId).filter(({ CreateOnly }) => !CreateOnly);
  const wantedReplicas = service ? service.Spec.Mode?.Replicated?.Replicas ?? Infinity : 0;
  // Slots are counted too, because the leader may not have chosen the surplus replicas yet.
  const hasSurplus = new Set(present.map(({ Slot }) => Slot)).size > wantedReplicas ||
    present.some(({ DesiredState }) => DesiredState === "remove");
  if (hasSurplus) return verdict("waiting");
  if (!service || !isStopped(service.Spec)) return verdict("met");
  const tasks = [...view.tasksOfService(serviceId)];
  return worstVerdict(tasks.map((task) => containerCreated(view, service, task)));
}

function containerCreated(view: View, service: Service, task: Task): Verdict {
  const { Status } = task;
  if (!task.CreateOnly || Status.ContainerStatus?.ContainerID) return verdict("met");
  if (!Status.Err) return verdict(isTerminal(Status.State) ? "met" : "waiting");
  const { name } = describeReplica(view, service, { State: "blocked", Task: task.ID });
  return verdict("failed", `${name} cannot be created${causeSuffix(Status.Err)}`);
}
