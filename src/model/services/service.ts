/**
 * A service as the managers store it: the user's spec (`service_spec.ts`), and the state of its
 * updates, schedule and scaling.
 */
import { Domain, SeenPorts } from "../domains/domain.ts";
import { bool, type Infer, int, labels, list, obj, oneOf, opt, str } from "../json.ts";
import { metaFields, Version } from "../meta.ts";
import { EndpointSpec, PortConfig, ServiceSpec } from "./service_spec.ts";
import { OneOff } from "./one_off.ts";
import { Originals } from "../project_files/originals_schema.ts";
import { StoredEdits } from "../project_files/stored_edits_schema.ts";

export const Endpoint = obj({
  Spec: opt(EndpointSpec),
  Ports: opt(list(PortConfig)),
  VirtualIPs: opt(list(obj({ NetworkID: opt(str), Addr: opt(str) }))),
});
export type Endpoint = Infer<typeof Endpoint>;

const UPDATE_STATES = [
  "updating",
  "paused",
  "completed",
  "rollback_started",
  "rollback_paused",
  "rollback_completed",
] as const;

export const UPDATE_ORDERS = ["stop-first", "start-first"] as const;
export type UpdateOrder = typeof UPDATE_ORDERS[number];

export const UpdateStatus = obj({
  State: oneOf(UPDATE_STATES),
  StartedAt: opt(str),
  CompletedAt: opt(str),
  Message: opt(str),
  /** Overrides the spec's update order for this update only. */
  Order: opt(oneOf(UPDATE_ORDERS)),
  /**
   * Set if the update is only a restart. Its failure says nothing about the spec, so no rollback
   * follows.
   */
  IsRestart: opt(bool),
});
export type UpdateStatus = Infer<typeof UpdateStatus>;

const RUN_STATES = ["running", "complete", "failed", "replaced", "skipped", "missed"] as const;

/**
 * A history entry of a scheduled service: either one run, or a series of runs that were skipped or
 * missed. Times are RFC 3339.
 */
export const ScheduledRun = obj({
  /**
   * When the run was due. If this entry covers several skipped or missed runs, the time when the
   * first run was due.
   */
  Due: str,
  State: oneOf(RUN_STATES),
  StartedAt: opt(str),
  EndedAt: opt(str),
  /** Why the run failed, or did not start. */
  Err: opt(str),
  /** If this entry covers several skipped or missed runs, the time when the last run was due. */
  Until: opt(str),
  /** The number of skipped or missed runs. */
  Count: opt(int),
  /**
   * Internal: links the run to its tasks. For a job, this is the job's iteration number. For any
   * other service, it is the spec version that the run created.
   */
  Index: opt(int),
});
export type ScheduledRun = Infer<typeof ScheduledRun>;

export const ScheduleStatus = obj({
  /** Cron expression and time zone; empty for a job whose schedule was removed. */
  Rule: str,
  /**
   * The schedule only considers runs that are due after this time. Earlier runs were already
   * handled, or were due before the service had this schedule.
   */
  After: str,
  /** Oldest first. */
  Runs: list(ScheduledRun),
});
export type ScheduleStatus = Infer<typeof ScheduleStatus>;

/**
 * The outcomes of an autoscaling check.
 * - `steady`: the number of replicas fits the load.
 * - `scaled`: the number was changed.
 * - `limited`: the load needs a number outside the allowed range.
 * - `cooling`: the next change waits for the end of the cool-down.
 * - `waiting`: fewer replicas would do, but the load must stay low, or an update must end first.
 * - `full`: the nodes have no room for more replicas.
 * - `blind`: the load could not be measured.
 * - `stopped`: the service has no replicas.
 */
const SCALING_STATES = [
  "steady",
  "scaled",
  "limited",
  "cooling",
  "waiting",
  "full",
  "blind",
  "stopped",
] as const;

/** The result of the last autoscaling check. Times are RFC 3339. */
export const ScalingStatus = obj({
  State: oneOf(SCALING_STATES),
  Reason: str,
  CheckedAt: str,
  /** When scaling last changed the number of replicas; absent before the first change. */
  ChangedAt: opt(str),
  Change: opt(str),
});
export type ScalingStatus = Infer<typeof ScalingStatus>;

/** A service: the user's spec, and the state that the cluster adds. */
export const Service = obj({
  ...metaFields,
  Spec: ServiceSpec,
  PreviousSpec: opt(ServiceSpec),
  Endpoint: opt(Endpoint),
  UpdateStatus: opt(UpdateStatus),
  JobStatus: opt(obj({ JobIteration: Version, LastExecution: opt(str) })),
  /** Internal: the spec's version number. Each task records the version it was created from. */
  SpecVersion: opt(Version),
  PreviousSpecVersion: opt(Version),
  /** Internal: the W3C trace context of the request that created or last changed the service. */
  Trace: opt(str),
  Schedule: opt(ScheduleStatus),
  Scaling: opt(ScalingStatus),
  /** The domains from the service's labels, as of its last change. */
  Domains: opt(list(Domain)),
  /**
   * Internal: the ports on which the tasks really listen. Absent while these fit the ports of the
   * service's domains.
   */
  SeenPorts: opt(SeenPorts),
  /** Internal: labels as `NAME=VALUE` that may give the service rights; see `checked_labels.ts`. */
  CheckedLabels: opt(list(str)),
  /** Internal: the labels for proxies that the last file of `docker stack deploy` had. */
  FileLabels: opt(labels),
  /** Internal: set if the service is a one-off container. */
  OneOff: opt(OneOff),
  /**
   * Internal: set during a safe update or a restore of the service's stack.
   * - `fixed`: nobody else may change the service.
   * - `closed`: its published ports and domains are closed too.
   * - `stopped`: its tasks are stopped too.
   */
  Hold: opt(oneOf(["fixed", "closed", "stopped"])),
  /** Internal: set beside the hold `closed` if the update changes no program of the stack. */
  KeepsProgram: opt(bool),
  /**
   * Internal: a restart and a forced update both raise `ForceUpdate`, but under Compose's rules a
   * restart keeps the container. Every rise since `ForceUpdate` had this value was only a restart.
   * So a task with at least this value can keep its container.
   */
  RestartsFrom: opt(int),
  /**
   * Internal: the files that new containers mount straight from the project's folder, instead of
   * their stored copies.
   */
  Originals: opt(Originals),
  /** Internal: the edits of those files, for containers on other nodes. */
  StoredEdits: opt(StoredEdits),
});
export type Service = Infer<typeof Service>;

/** The service modes, named as in Docker's filters. */
export type ModeName = "replicated" | "global" | "replicated-job" | "global-job";

/** Returns the spec's service mode. The default is `replicated`. */
export function modeOf(spec: ServiceSpec): ModeName {
  if (spec.Mode?.Global) return "global";
  if (spec.Mode?.ReplicatedJob) return "replicated-job";
  if (spec.Mode?.GlobalJob) return "global-job";
  return "replicated";
}

/** Replicas of a replicated service; 1 when unset, as in Docker. */
export function replicasOf(spec: ServiceSpec): number {
  return spec.Mode?.Replicated?.Replicas ?? 1;
}

/** The spec with `ForceUpdate` raised, as by `service update --force`, which replaces all tasks. */
export function forced({ TaskTemplate: task, ...spec }: ServiceSpec): ServiceSpec {
  const ForceUpdate = (task?.ForceUpdate ?? 0) % Number.MAX_SAFE_INTEGER + 1;
  return { ...spec, TaskTemplate: { ...task, ForceUpdate } };
}

/** Whether tasks of this mode run to completion instead of for ever. */
export function isJobMode(mode: ModeName): boolean {
  return mode === "replicated-job" || mode === "global-job";
}

/** Whether an update or a rollback is in progress. */
export function isRollingOut({ UpdateStatus: status }: Pick<Service, "UpdateStatus">): boolean {
  return status?.State === "updating" || status?.State === "rollback_started";
}

/** Whether an update or a rollback stopped because its tasks failed. */
export function isPaused({ UpdateStatus: status }: Pick<Service, "UpdateStatus">): boolean {
  return status?.State === "paused" || status?.State === "rollback_paused";
}

/** Ports that are published on every node, even on nodes without a task of the service. */
export function ingressPorts(spec: ServiceSpec): readonly PortConfig[] {
  return (spec.EndpointSpec?.Ports ?? []).filter(({ PublishMode }) =>
    (PublishMode ?? "ingress") === "ingress"
  );
}

/**
 * Whether the service's tasks join the routing mesh's network. They do if the service publishes
 * ports, or has a domain that is not just a redirect.
 */
export function isMeshed(service: Pick<Service, "Spec" | "Domains">): boolean {
  return ingressPorts(service.Spec).length > 0 || isProxied(service);
}

/** Whether the proxy connects to the service's tasks. */
export const isProxied = ({ Domains = [] }: Pick<Service, "Domains">): boolean =>
  Domains.some(({ To }) => To === undefined);

/**
 * Returns the part of a service's endpoint that the spec determines. Automatically assigned ports
 * and virtual IP addresses are added later.
 */
export function endpointOf(spec: ServiceSpec): NonNullable<Service["Endpoint"]> {
  return { Spec: { Mode: "vip", ...spec.EndpointSpec }, Ports: spec.EndpointSpec?.Ports ?? [] };
}

/** Whether a safe update keeps visitors away from the service. */
export const isClosed = ({ Hold }: Pick<Service, "Hold">): boolean =>
  Hold === "closed" || Hold === "stopped";

/**
 * Maximum number of tasks per service. A leader can handle this many, and a larger number is
 * probably a mistake.
 */
export const MAX_REPLICAS = 50_000;
