/** Checks a service's spec before it is stored. */
import { FleetError } from "../../base/errors.ts";
import { checkTemplates } from "../tasks/task_template.ts";
import { checkSharing } from "./sharing.ts";
import { checkSources } from "../ports/port_source.ts";
import { checkName } from "../names.ts";
import { MAX_REPLICAS } from "./service.ts";
import type { ServiceSpec, TaskSpec, UpdateConfig } from "./service_spec.ts";
import { checkPortAddresses } from "../ports/validate_port_addresses.ts";
import { checkEndpointOptions } from "../networks/endpoint_options.ts";
import { checkLinks } from "./links.ts";
import { validateSettings } from "../containers/validate_settings.ts";
import { badField, checkNotNegative } from "../field_error.ts";
import { validateContainer } from "./validate_container.ts";
import { validateEndpoint } from "./validate_endpoint.ts";

const MIN_NANO_CPUS = 1_000_000;
const MIN_MEMORY = 4 * 1024 * 1024;
/** The limit for the specs of all tasks of a service. The Raft log and its snapshots hold each. */
const MAX_TASK_SPECS_CHARS = 128 * 1024 * 1024;
/** This many tasks fit with any spec, so most updates need not measure theirs. */
const FEW_TASKS = 80;

/**
 * Checks a spec by the rules of SwarmKit's control API, except the rules that depend on other
 * objects of the cluster.
 * @throws FleetError invalid
 */
export function validateServiceSpec(spec: ServiceSpec): void {
  checkName("service", spec.Name, spec.Labels);
  validateMode(spec);
  validateTaskTemplate(spec.TaskTemplate ?? {});
  validateSettings(spec);
  validateUpdate("UpdateConfig", spec.UpdateConfig);
  validateUpdate("RollbackConfig", spec.RollbackConfig);
  validateEndpoint(spec);
  checkSharing(spec);
  checkTemplates(spec);
  checkSources(spec);
  checkPortAddresses(spec);
  checkEndpointOptions(spec);
  checkLinks(spec.TaskTemplate);
}

function validateMode(spec: ServiceSpec): void {
  const { Replicated, Global, ReplicatedJob, GlobalJob } = spec.Mode ?? {};
  if ([Replicated, Global, ReplicatedJob, GlobalJob].filter(Boolean).length > 1) {
    badField("Mode", "only one of Replicated, Global, ReplicatedJob and GlobalJob may be set");
  }
  checkTaskCount("Mode.Replicated.Replicas", Replicated?.Replicas);
  checkTaskCount("Mode.ReplicatedJob.MaxConcurrent", ReplicatedJob?.MaxConcurrent);
  checkTaskCount("Mode.ReplicatedJob.TotalCompletions", ReplicatedJob?.TotalCompletions);
  const tasks = Replicated?.Replicas ?? ReplicatedJob?.TotalCompletions ??
    ReplicatedJob?.MaxConcurrent ?? 0;
  checkTotalSize(spec, tasks);
  if ((ReplicatedJob || GlobalJob) && spec.UpdateConfig) {
    badField("UpdateConfig", "jobs cannot have one, since their tasks are never replaced in place");
  }
}

function checkTaskCount(field: string, count = 0): void {
  if (count > MAX_REPLICAS) {
    badField(field, `${count} are too many; a service has at most ${MAX_REPLICAS} tasks`);
  }
}

/** Each task stores a copy of the spec, so a large spec allows fewer tasks. */
function checkTotalSize(spec: ServiceSpec, tasks: number): void {
  if (tasks <= FEW_TASKS) return;
  const charsPerTask = JSON.stringify([spec.TaskTemplate, spec.Labels]).length;
  const most = Math.floor(MAX_TASK_SPECS_CHARS / charsPerTask);
  if (tasks > most) {
    badField(
      "Mode",
      `${tasks} are too many; a service with so large a spec has at most ${most} tasks: move long values into configs`,
    );
  }
}

function validateTaskTemplate(task: TaskSpec): void {
  if (task.Runtime && task.Runtime !== "container") {
    throw new FleetError(
      "unimplemented",
      `TaskTemplate.Runtime: "${task.Runtime}" is not supported; only "container" is`,
    );
  }
  if (!task.ContainerSpec) {
    badField("TaskTemplate.ContainerSpec", "missing container spec in service spec");
  }
  validateContainer(task.ContainerSpec);
  validateResources(task);
  const restart = task.RestartPolicy;
  if (restart) {
    checkNotNegative("TaskTemplate.RestartPolicy.Delay", restart.Delay);
    checkNotNegative("TaskTemplate.RestartPolicy.Window", restart.Window);
    if (restart.Condition && !["none", "on-failure", "any"].includes(restart.Condition)) {
      badField(
        "TaskTemplate.RestartPolicy.Condition",
        `invalid condition "${restart.Condition}"; use none, on-failure or any`,
      );
    }
  }
}

function validateResources(task: TaskSpec): void {
  for (const part of ["Limits", "Reservations"] as const) {
    const resources = task.Resources?.[part];
    const cpus = resources?.NanoCPUs ?? 0;
    if (cpus !== 0 && cpus < MIN_NANO_CPUS) {
      badField(
        `TaskTemplate.Resources.${part}`,
        `invalid cpu value ${cpus / 1e9}: Must be at least ${MIN_NANO_CPUS / 1e9}`,
      );
    }
    const memory = resources?.MemoryBytes ?? 0;
    if (memory !== 0 && memory < MIN_MEMORY) {
      badField(
        `TaskTemplate.Resources.${part}`,
        `invalid memory value ${memory}: Must be at least 4MiB`,
      );
    }
  }
  for (const generic of task.Resources?.Reservations?.GenericResources ?? []) {
    // Docker's managers accept a spec that requests a generic resource by name, so fleet accepts it
    // too. The scheduler later refuses the task and tells the user to request a count instead.
    if (generic.NamedResourceSpec) continue;
    if ((generic.DiscreteResourceSpec?.Value ?? 0) <= 0) {
      badField("GenericResources", "the count must be above 0");
    }
  }
}

function validateUpdate(field: string, config: UpdateConfig | undefined): void {
  if (!config) return;
  checkNotNegative(`${field}.Delay`, config.Delay);
  checkNotNegative(`${field}.Monitor`, config.Monitor);
  const ratio = config.MaxFailureRatio ?? 0;
  if (ratio < 0 || ratio > 1) {
    badField(`${field}.MaxFailureRatio`, `must be between 0 and 1, not ${ratio}`);
  }
  // In "RollbackConfig", the action `rollback` has the same effect as `pause`. As in Swarm, a
  // failed rollback does not trigger another rollback.
  const actions = ["pause", "continue", "rollback"];
  if (config.FailureAction && !actions.includes(config.FailureAction)) {
    badField(
      `${field}.FailureAction`,
      `unrecognized action "${config.FailureAction}"; use ${actions.join(", ")}`,
    );
  }
  if (config.Order && !["stop-first", "start-first"].includes(config.Order)) {
    badField(
      `${field}.Order`,
      `unrecognized order "${config.Order}"; use stop-first or start-first`,
    );
  }
}
