import { FleetError, withCause } from "../../base/errors.ts";
import { rememberAddresses } from "./former_addresses.ts";
import { checkPaths } from "./service_paths.ts";
import { parseConstraints } from "../../model/services/constraint.ts";
import {
  ingressPorts,
  isJobMode,
  isPaused,
  modeOf,
  replicasOf,
  type Service,
} from "../../model/services/service.ts";
import type { ServiceSpec, TaskSpec } from "../../model/services/service_spec.ts";
import { timeText } from "../../model/meta.ts";
import { checkHostAccess } from "../../model/access/host_access.ts";
import { keepScaled, scalingOf, workingScaling } from "../../model/services/scaling.ts";
import { scheduleOf, workingSchedule } from "../../model/services/schedule.ts";
import { isCronjob } from "../../model/services/schedule_labels.ts";
import { validateServiceSpec } from "../../model/services/validate_service.ts";
import { STOPPED, stopWarnings } from "../../model/services/stopped.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import { checkOwners } from "./sharing.ts";
import { generateName } from "./generated_name.ts";
import { find, findVersion } from "./lookup.ts";
import { controlFeatures, makeRoom, settleFeatures } from "./feature.ts";
import { ensureIngress } from "./networks.ts";
import { leavesRollout, rollBackService, storeNewSpec } from "./new_spec.ts";
import { checkPublishedPorts, endpointWithPorts, withStoredPorts } from "./published_ports.ts";
import type { ControlArgs, ControlResult } from "./methods.ts";
import {
  checkedLabels,
  uncheckedLabels,
  withCheckedDomains,
} from "../../model/access/checked_labels.ts";
import { otherSpelling } from "../../model/labels/own_labels.ts";
import { serviceWarnings } from "../../model/services/service_warnings.ts";
import { startFirstWarnings } from "../../model/data/data_warnings.ts";
import { keepsSpecOfRun } from "../../model/tasks/task_endings.ts";
import { makesSameTasks } from "../../model/services/significant_spec.ts";
import { hostNameWarnings } from "./host_name_warnings.ts";
import { checkNetworkSettings, portAddressWarnings } from "./network_settings.ts";
import { checkNotHeld } from "../../model/stacks/stack_hold.ts";
import { onlyPaths } from "../../model/project_files/originals.ts";
import { volumesAtRemoval } from "../data/location/dropped_uses.ts";

/** Creates a service, with a generated name if it has none. The orchestrator creates its tasks. */
export function createService(
  { tx, newId, nowMs, randomBytes, trace }: ControlContext,
  args: ControlArgs<"service.create">,
): ControlResult<"service.create"> {
  const id = newId();
  const given = settle(
    tx,
    args.spec.Name ? args.spec : {
      ...args.spec,
      Name: generateName(randomBytes, (name) => tx.byName("service", name) !== undefined),
    },
  );
  const spec = keepScaled(given, given);
  makeRoom({ tx }, spec, id);
  check(tx, spec, id);
  const checked = checkedLabels(spec);
  const settled = settleFeatures({ tx, newId }, withCheckedDomains(spec, checked), id);
  if (ingressPorts(spec).length > 0) ensureIngress(tx, newId);
  tx.create("service", {
    ID: id,
    Spec: spec,
    SpecVersion: { Index: 1 },
    ...(isJobMode(modeOf(spec))
      ? { JobStatus: { JobIteration: { Index: 0 }, ...firstExecution(spec, nowMs) } }
      : {}),
    Endpoint: endpointWithPorts(tx, spec),
    ...settled.stored,
    ...checked,
    ...(args.fileLabels && { FileLabels: args.fileLabels }),
    ...(trace === undefined ? {} : { Trace: trace }),
  });
  return {
    id,
    warnings: [
      ...warningsOf(tx, { Spec: spec, ...checked }),
      ...checkSchedule(spec, nowMs),
      ...settled.warnings,
    ],
  };
}

/** A job runs at once, unless it has a schedule. */
function firstExecution(spec: ServiceSpec, nowMs: number): { LastExecution?: string } {
  return workingSchedule(spec) ? {} : { LastExecution: timeText(nowMs) };
}

/** Stores a new spec, or rolls back to the previous one. */
export function updateService(
  context: ControlContext,
  args: ControlArgs<"service.update">,
): ControlResult<"service.update"> {
  const { tx, newId } = context;
  const found = findVersion(tx, "service", args.id, args.version);
  const service = found.Originals && args.onCopies
    ? { ...found, Originals: onlyPaths(found.Originals) }
    : found;
  if (service.OneOff) {
    throw new FleetError(
      "conflict",
      `${service.Spec.Name} is a one-off container, and runs only once: end it with "fleet service rm ${service.Spec.Name}", or use "fleet compose run" again`,
    );
  }
  checkNotHeld(service);
  if (args.rollback === "previous") {
    const ofRollback = rollBackService(context, service);
    return {
      warnings: [
        ...ofRollback,
        ...startFirstWarnings(service.PreviousSpec!, ["rollback"]),
        ...stopWarnings(service.Spec),
      ],
    };
  }
  const settled = settle(tx, args.spec);
  const spec = withCredentials(
    keepBackoff(keepReplicas(settled, service), service),
    service,
    args.registryAuthFrom,
  );
  if (!spec.TaskTemplate?.ContainerSpec) validateServiceSpec(spec);
  if (spec.Name !== service.Spec.Name) {
    throw new FleetError("unimplemented", "renaming services is not supported");
  }
  if (modeOf(spec) !== modeOf(service.Spec)) {
    throw new FleetError("unimplemented", "service mode change is not allowed");
  }
  makeRoom({ tx }, spec, service.ID);
  check(tx, spec, service.ID);
  if (ingressPorts(spec).length > 0) ensureIngress(tx, newId);
  if (args.order !== undefined && isJobMode(modeOf(spec))) {
    throw new FleetError("invalid", `${spec.Name} is a job: its updates have no order`);
  }
  const checked = checkedLabels(spec, service);
  const warnings = [
    ...warningsOf(tx, { Spec: spec, ...checked }, service.Spec),
    ...checkSchedule(spec, context.nowMs),
  ];
  if (isPaused(service) && leavesRollout(service, spec)) {
    warnings.push(
      `the update of ${spec.Name} stays paused, because this change does not affect its tasks: change the tasks' spec, roll back, or continue with "service update ${spec.Name}"`,
    );
  }
  if (appliesFromNextRun(tx, service, spec)) {
    warnings.push(
      `the current run of ${spec.Name} keeps its old settings: to start it again with the new ones, use "fleet service update --force ${spec.Name}"`,
    );
  }
  const scaling = workingScaling(spec);
  if (scaling && replicasOf(settled) !== replicasOf(spec)) {
    warnings.push(
      `${spec.Name} keeps its ${
        replicasOf(spec)
      } replicas: its load decides, from ${scaling.min} to ${scaling.max}`,
    );
  }
  const lost = [
    ...(workingScaling(service.Spec) && !scaling ? ["scaling by load"] : []),
    ...(workingSchedule(service.Spec) && !workingSchedule(spec) ? ["schedule"] : []),
  ];
  if (lost.length > 0) {
    warnings.push(
      `${spec.Name} no longer has its ${
        lost.join(" and ")
      }: a stack needs the labels fleet.… in its file`,
    );
  }
  const ofFile = args.fileLabels && { FileLabels: args.fileLabels };
  warnings.push(...storeNewSpec(context, { ...service, ...checked, ...ofFile }, spec, args.order));
  return { warnings };
}

function appliesFromNextRun(view: View, service: Service, spec: ServiceSpec): boolean {
  if (!workingSchedule(spec) || makesSameTasks(service.Spec, spec)) return false;
  return [...view.tasksOfService(service.ID)].some((task) =>
    task.Status.State === "running" && keepsSpecOfRun({ ...service, Spec: spec }, task)
  );
}

export function removeService({ tx }: ControlContext, args: ControlArgs<"service.remove">): null {
  const service = find(tx, "service", args.id);
  checkNotHeld(service);
  for (const feature of controlFeatures(tx)) feature.beforeRemoval?.(tx, service);
  rememberAddresses(tx, service);
  for (const volume of volumesAtRemoval(tx, service)) tx.update("volume", volume);
  tx.remove("service", args.id);
  return null;
}

/**
 * Fills in the defaults that Docker stores. Moves `Networks` into the task template, because some
 * of Docker's clients set it on the service itself.
 */
function settle(view: View, spec: ServiceSpec): ServiceSpec {
  const { Networks: onService, ...rest } = withStoredPorts(spec);
  const mode = rest.Mode ?? {};
  const filled: ServiceSpec["Mode"] = mode.Global || mode.GlobalJob ? mode : mode.ReplicatedJob
    ? {
      ReplicatedJob: {
        MaxConcurrent: mode.ReplicatedJob.MaxConcurrent ?? 1,
        TotalCompletions: mode.ReplicatedJob.TotalCompletions ??
          mode.ReplicatedJob.MaxConcurrent ?? 1,
      },
    }
    : { ...mode, Replicated: { Replicas: mode.Replicated?.Replicas ?? 1 } };
  const template: TaskSpec = rest.TaskTemplate ?? {};
  const named = template.Networks?.length ? template.Networks : onService;
  // Clients may refer to a network by name, but the spec is stored with the network's id. An
  // unknown network is left as it is here, and `check` rejects it.
  const networks = named?.map((network) => {
    const { Target = "" } = network;
    const found = view.get("network", Target) ?? view.byName("network", Target);
    return found ? { ...network, Target: found.ID } : network;
  });
  return {
    ...rest,
    Labels: rest.Labels ?? {},
    TaskTemplate: networks ? { ...template, Networks: networks } : template,
    Mode: filled,
  };
}

/**
 * Keeps the service's current replica count, instead of the count in `spec`, in two cases:
 * - The service is autoscaled.
 * - The service has swarm-cronjob labels and a run is in progress. Its compose file specifies 0
 *   replicas, which would stop the run.
 */
function keepReplicas(spec: ServiceSpec, { Spec, Schedule }: Service): ServiceSpec {
  // With the `STOPPED` label, 0 replicas means that a user stopped the service. Without the label,
  // the 0 comes from a deployed compose file and is ignored.
  const isMeant = spec.Labels?.[STOPPED] !== undefined;
  const runs = !isMeant && isCronjob(spec) &&
    Schedule?.Runs.some(({ State }) => State === "running");
  return runs && modeOf(spec) === "replicated" && Spec.Mode?.Replicated
    ? { ...spec, Mode: Spec.Mode }
    : keepScaled(spec, Spec);
}

/**
 * Keeps the service's `Backoff` setting if the new spec has none. Docker's client does not know
 * this field, so it omits the field when it updates a service.
 */
function keepBackoff(spec: ServiceSpec, { Spec: { Backoff } }: Service): ServiceSpec {
  return spec.Backoff === undefined && Backoff !== undefined ? { ...spec, Backoff } : spec;
}

/** If `spec` has no pull credentials, copies them from the service's current or previous spec. */
function withCredentials(
  spec: ServiceSpec,
  service: Service,
  from: "spec" | "previous-spec" | undefined,
): ServiceSpec {
  const container = spec.TaskTemplate?.ContainerSpec;
  if (!container || container.PullOptions?.RegistryAuth) return spec;
  if (from === "previous-spec" && !service.PreviousSpec) {
    throw new FleetError("internal", "no previous spec to take the registry credentials from");
  }
  const source = from === "previous-spec" ? service.PreviousSpec : service.Spec;
  const auth = source?.TaskTemplate?.ContainerSpec?.PullOptions;
  if (!auth) return spec;
  return {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...container, PullOptions: auth } },
  };
}

function check(view: View, spec: ServiceSpec, id: string): void {
  validateServiceSpec(spec);
  parseConstraints(spec.TaskTemplate?.Placement?.Constraints ?? []);
  // The host access policy is checked only when a service is created or updated. Existing services
  // therefore keep running when the policy becomes stricter.
  checkHostAccess(spec.TaskTemplate?.ContainerSpec ?? {}, clusterOf(view)?.Policy);
  scalingOf(spec);
  checkOwners(view, spec);
  checkFiles(view, spec);
  checkPaths(view, spec, id);
  checkNetworks(view, spec);
  checkPublishedPorts(view, spec, id);
  checkNetworkSettings(view, spec, id);
  const named = view.byName("service", spec.Name!);
  if (named && named.ID !== id) {
    throw new FleetError(
      "conflict",
      `name conflicts with an existing object: service ${spec.Name} already exists`,
    );
  }
}

function checkFiles(view: View, spec: ServiceSpec): void {
  const container = spec.TaskTemplate?.ContainerSpec;
  const lists = [
    ["secret", container?.Secrets?.map((ref) => [ref.SecretID, ref.SecretName])],
    ["config", container?.Configs?.map((ref) => [ref.ConfigID, ref.ConfigName])],
  ] as const;
  for (const [kind, references] of lists) {
    const missing = (references ?? []).filter(([id]) => !id || !view.get(kind, id));
    if (missing.length > 0) {
      const names = missing.map(([id, name]) => name ?? id ?? "").join(", ");
      const noun = missing.length === 1 ? kind : `${kind}s`;
      throw new FleetError("invalid", `${noun} not found: ${names}`);
    }
  }
}

function checkNetworks(view: View, spec: ServiceSpec): void {
  for (const { Target } of spec.TaskTemplate?.Networks ?? []) {
    const network = Target === undefined ? undefined : view.get("network", Target);
    if (!network) throw new FleetError("internal", `network ${Target ?? ""} not found`);
    if (network.Spec.Ingress) {
      throw new FleetError(
        "invalid",
        'Service cannot be explicitly attached to the ingress network "' + network.Spec.Name + '"',
      );
    }
  }
}

/**
 * Rejects a schedule that is invalid or never fires. If the schedule comes from swarm-cronjob
 * labels, returns a warning instead, so that existing services with these labels can still be
 * deployed.
 */
function checkSchedule(spec: ServiceSpec, nowMs: number): string[] {
  try {
    const schedule = scheduleOf(spec);
    if (!schedule || schedule.rule.next(nowMs) !== undefined) return [];
    throw new FleetError("invalid", `schedule "${schedule.text}": no such time will ever come`);
  } catch (error) {
    if (!isCronjob(spec) || !(error instanceof FleetError)) throw error;
    return [withCause("the schedule is ignored", error)];
  }
}

function warningsOf(
  view: View,
  service: Pick<Service, "Spec" | "CheckedLabels">,
  before?: ServiceSpec,
): string[] {
  const { Spec: spec } = service;
  const warnings = serviceWarnings(spec, { before, policy: clusterOf(view)?.Policy });
  for (const name of uncheckedLabels(spec, service)) {
    warnings.push(
      `service ${spec.Name}: label ${
        otherSpelling(name)
      } is ignored, because it was stored without a check of rights: write it as ${name}`,
    );
  }
  warnings.push(...portAddressWarnings(view, spec), ...hostNameWarnings(view, spec));
  const isolation = spec.TaskTemplate?.ContainerSpec?.Isolation;
  if (isolation && isolation !== "default") {
    warnings.push(`isolation "${isolation}" exists only on Windows; it is ignored`);
  }
  for (const { Type: type, Target = "" } of spec.TaskTemplate?.ContainerSpec?.Mounts ?? []) {
    if (type === "volume" && !/^(\/|\{\{)/.test(Target)) {
      warnings.push(
        `engines refuse the volume at "${Target}": its path in containers must be absolute`,
      );
    }
  }
  return warnings;
}
