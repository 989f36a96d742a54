/** Converts one service of a compose file to a service spec of Docker's API. */
import { perObject } from "../../../base/per_object.ts";
import { CONTAINER_NAME_LABEL, stackService } from "../../../model/stacks/compose_labels.ts";
import { createCapabilities } from "../../../model/containers/capabilities.ts";
import { DOMAIN_LABEL } from "../../../model/domains/service_domains.ts";
import { DEVICES_LABEL, PRIVILEGED_LABEL } from "../../../model/access/host_access.ts";
import {
  dependenciesText,
  DEPENDS_LABEL,
  OPTIONAL_LABEL,
  RESTARTS_WITH_LABEL,
} from "../../../model/services/dependencies.ts";
import type { ContainerSpec } from "../../../model/containers/container_spec.ts";
import type {
  EndpointSpec,
  NetworkAttachmentConfig,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from "../../../model/services/service_spec.ts";
import { taggedImage } from "../../../model/images/tagged_image.ts";
import { isCdiName } from "../../../model/nodes/equipment.ts";
import { privilegesOf } from "../../../model/containers/security_options.ts";
import { convertSettings, resourcesOf } from "./convert_settings.ts";
import { convertFiles } from "./convert_files.ts";
import { modeNetwork, withSharing } from "./sharing.ts";
import { bindLabels, convertMounts } from "./convert_mounts.ts";
import { builtImage, IMAGE_LABEL, networkName, runsBuiltImage, STACK_LABEL } from "../naming.ts";
import type { Deploy, Rollout, ServiceEntry, StackFile } from "../stack_file.ts";
import { ownLabel } from "../../../model/labels/own_labels.ts";
import { RESUME_LABEL } from "../../../model/tasks/task_endings.ts";
import { UNHEALTHY_LABEL } from "../../../model/tasks/task_health.ts";
import { convertRestart, resumeValue, unhealthyValue } from "./convert_life_cycle.ts";
import { attachmentOptions, distinctPorts, networkLabels } from "./convert_networks.ts";
import { rulesOf } from "../rules.ts";
import { defined } from "../../../base/records.ts";
import { inRanges } from "../../../model/ports/port_ranges.ts";

/**
 * Converts an entry to a service spec as Docker's client does, but also applies keys that Docker's
 * client ignores, such as `depends_on`. Networks, secrets and configs are given by name; their ids
 * are added later.
 */
export function convertService(
  stack: string,
  name: string,
  given: ServiceEntry,
  file: StackFile,
): ServiceSpec {
  const built = runsBuiltImage(given, file)
    ? { ...given, image: builtImage(stack, name, given) }
    : given;
  const entry = withSharing(stack, name, built, file);
  const { deploy = {} } = entry;

  return defined({
    Name: stackService(stack, name),
    Labels: {
      ...unlessSet(deploy.labels, DOMAIN_LABEL, entry["x-domains"]?.join(" ")),
      ...unlessSet(deploy.labels, RESUME_LABEL, resumeValue(name, entry, file)),
      ...deploy.labels,
      ...dependencyLabel(stack, entry, file),
      [IMAGE_LABEL]: entry.image ?? "",
      [STACK_LABEL]: stack,
    },
    TaskTemplate: convertTask(stack, name, entry, file),
    Mode: convertMode(deploy),
    UpdateConfig: convertRollout(deploy.update_config),
    RollbackConfig: convertRollout(deploy.rollback_config),
    EndpointSpec: convertEndpoint(entry),
  });
}

/**
 * Builds the label that lists the service's dependencies. Dependencies that the compose file does
 * not define as services are left out.
 */
function dependencyLabel(
  stack: string,
  entry: ServiceEntry,
  file: StackFile,
): Record<string, string> {
  const list = Object.entries(entry.depends_on ?? {})
    .filter(([name]) => Object.hasOwn(file.services, name))
    .map(([name, dependency]) => ({ name: stackService(stack, name), ...dependency }));
  const namesOf = (dependencies: typeof list) =>
    dependencies.map(({ name }) => name).sort().join(",");
  const restarts = namesOf(list.filter((dependency) => dependency.restart));
  const optional = namesOf(list.filter((dependency) => !dependency.required));
  return {
    ...(optional ? { [OPTIONAL_LABEL]: optional } : {}),
    ...(list.length > 0 ? { [DEPENDS_LABEL]: dependenciesText(list) } : {}),
    ...(restarts ? { [RESTARTS_WITH_LABEL]: restarts } : {}),
  };
}

function convertTask(
  stack: string,
  name: string,
  entry: ServiceEntry,
  file: StackFile,
): TaskSpec {
  const { deploy = {}, logging } = entry;
  return defined({
    ContainerSpec: convertContainer(stack, entry, file),
    Resources: convertResources(resourcesOf(entry)),
    RestartPolicy: convertRestart(name, entry, file),
    Placement: convertPlacement(deploy.placement),
    Networks: convertNetworks(stack, name, entry, file),
    LogDriver: logging && defined({ Name: logging.driver, Options: logging.options }),
    ForceUpdate: 0,
  });
}

/** Cached, because a deployment converts each service several times. */
const variablesOf = perObject((environment: NonNullable<ServiceEntry["environment"]>) =>
  Object.entries(environment).map(([key, value]) => value === null ? key : `${key}=${value}`).sort()
);

function convertContainer(stack: string, entry: ServiceEntry, file: StackFile): ContainerSpec {
  const capabilities = createCapabilities(entry.cap_add, entry.cap_drop);
  const mounts = convertMounts(stack, entry, file);
  const health = convertHealthcheck(entry);
  const dns = dropEmpty({
    Nameservers: entry.dns,
    Search: entry.dns_search,
    Options: entry.dns_opt,
  });
  return dropEmpty<ContainerSpec>({
    Image: taggedImage(entry.image ?? ""),
    Labels: containerLabels(stack, entry, file),
    Command: entry.entrypoint,
    Args: entry.command,
    Hostname: entry.hostname,
    Env: entry.environment && variablesOf(entry.environment),
    Dir: entry.working_dir,
    User: entry.user,
    Groups: entry.group_add,
    Privileges: {
      NoNewPrivileges: false,
      ...privilegesOf(entry.security_opt).privileges,
      ...convertCredentials(entry),
    },
    Init: entry.init,
    StopSignal: entry.stop_signal,
    TTY: entry.tty || undefined,
    OpenStdin: entry.stdin_open || undefined,
    ReadOnly: entry.read_only || undefined,
    Mounts: mounts,
    StopGracePeriod: entry.stop_grace_period,
    Healthcheck: health,
    Hosts: entry.extra_hosts?.map(hostsLine),
    DNSConfig: dns,
    ...convertFiles(stack, entry, file),
    Isolation: entry.isolation,
    Sysctls: entry.sysctls,
    CapabilityAdd: capabilities.add,
    CapabilityDrop: capabilities.drop,
    Ulimits: Object.entries(entry.ulimits ?? {}).sort(([a], [b]) => a < b ? -1 : 1)
      .map(([Name, { hard, soft }]) => ({ Name, Hard: hard, Soft: soft })),
    OomScoreAdj: entry.oom_score_adj,
  });
}

function containerLabels(
  stack: string,
  entry: ServiceEntry,
  file: StackFile,
): Record<string, string> {
  const rules = rulesOf(file);
  const containerName = rules === "compose" ? entry.container_name : undefined;
  return {
    ...hostAccessLabels(entry),
    ...convertSettings(entry, rules),
    ...unlessSet(entry.labels, UNHEALTHY_LABEL, unhealthyValue(entry, file)),
    ...unlessSet(entry.labels, CONTAINER_NAME_LABEL, containerName),
    ...networkLabels(entry, file),
    ...bindLabels(entry, file),
    ...entry.labels,
    [STACK_LABEL]: stack,
  };
}

/** Turns `name:address` into `address name`, as in /etc/hosts. */
function hostsLine(extraHost: string): string {
  const colon = extraHost.indexOf(":");
  return `${extraHost.slice(colon + 1)} ${extraHost.slice(0, colon)}`;
}

/** Labels for settings that the API has no field for. The file's own labels take precedence. */
function hostAccessLabels(
  { devices = [], privileged, labels }: ServiceEntry,
): Record<string, string> {
  const devicePaths = devices.filter((device) => !isCdiName(device)).join(",");
  return {
    ...unlessSet(labels, PRIVILEGED_LABEL, privileged ? "true" : undefined),
    ...unlessSet(labels, DEVICES_LABEL, devicePaths || undefined),
  };
}

/**
 * Returns `{ [name]: value }`. Returns `{}` if there is no value, or if the file's own `labels`
 * have this label, with or without the prefix `io.`.
 */
function unlessSet(
  labels: Readonly<Record<string, string>> | undefined,
  name: string,
  value: string | undefined,
): Record<string, string> {
  return value === undefined || ownLabel(labels, name) !== undefined ? {} : { [name]: value };
}

/**
 * Converts `credential_spec`. If it names a config, the config's id is added later, with the ids of
 * the service's other configs.
 */
function convertCredentials({ credential_spec: spec }: ServiceEntry): ContainerSpec["Privileges"] {
  if (!spec) return {};
  return {
    CredentialSpec: {
      Config: "",
      File: spec.file ?? "",
      Registry: spec.registry ?? "",
    },
  };
}

function convertHealthcheck({ healthcheck: check }: ServiceEntry): ContainerSpec["Healthcheck"] {
  if (!check) return undefined;
  if (check.disable) return { Test: ["NONE"] };
  return dropEmpty({
    Test: check.test,
    Interval: check.interval,
    Timeout: check.timeout,
    StartPeriod: check.start_period,
    StartInterval: check.start_interval,
    Retries: check.retries,
  });
}

function convertResources(resources: Deploy["resources"]): NonNullable<TaskSpec["Resources"]> {
  const { limits, reservations } = resources ?? {};
  return defined({
    Limits: limits &&
      dropEmpty({ NanoCPUs: limits.cpus, MemoryBytes: limits.memory, Pids: limits.pids }),
    Reservations: reservations && dropEmpty({
      NanoCPUs: reservations.cpus,
      MemoryBytes: reservations.memory,
      GenericResources: reservations.generic_resources?.map(({ kind, value }) => ({
        DiscreteResourceSpec: { Kind: kind, Value: value },
      })),
    }),
  });
}

function convertPlacement(placement: Deploy["placement"]): NonNullable<TaskSpec["Placement"]> {
  return dropEmpty({
    Constraints: placement?.constraints,
    Preferences: placement?.preferences?.map((SpreadDescriptor) => ({
      Spread: { SpreadDescriptor },
    })),
    MaxReplicas: placement?.max_replicas_per_node || undefined,
  });
}

/** Docker's predefined networks, which support no aliases. */
const PREDEFINED = new Set(["bridge", "default", "host", "nat", "none"]);

function convertNetworks(
  stack: string,
  service: string,
  entry: ServiceEntry,
  file: StackFile,
): NetworkAttachmentConfig[] {
  const only = modeNetwork(entry);
  if (only !== undefined) return [{ Target: only }];
  const uses = Object.keys(entry.networks ?? {}).length > 0 ? entry.networks! : { default: {} };
  const names = new Set([entry.container_name || service, service]);
  return Object.entries(uses).map(([key, use]) => {
    const Target = networkName(stack, key, file);
    const aliases = [...use.aliases ?? [], ...(PREDEFINED.has(Target) ? [] : names)];
    return dropEmpty<NetworkAttachmentConfig>({
      Target,
      Aliases: aliases,
      DriverOpts: attachmentOptions(entry, key),
    });
  }).sort((a, b) => (a.Target ?? "") < (b.Target ?? "") ? -1 : 1);
}

function convertMode({ mode = "replicated", replicas }: Deploy): ServiceMode {
  if (mode === "global") return { Global: {} };
  if (mode === "global-job") return { GlobalJob: {} };
  if (mode === "replicated-job") {
    return {
      ReplicatedJob: replicas === undefined
        ? {}
        : { MaxConcurrent: replicas, TotalCompletions: replicas },
    };
  }
  return { Replicated: replicas === undefined ? {} : { Replicas: replicas } };
}

function convertRollout(rollout: Rollout | undefined): UpdateConfig | undefined {
  if (!rollout) return undefined;
  return {
    Parallelism: rollout.parallelism ?? 1,
    ...defined({
      Delay: rollout.delay,
      FailureAction: rollout.failure_action,
      Monitor: rollout.monitor,
    }),
    MaxFailureRatio: rollout.max_failure_ratio ?? 0,
    Order: rollout.order ?? "",
  };
}

function convertEndpoint({ deploy, ports = [] }: ServiceEntry): EndpointSpec {
  return dropEmpty<EndpointSpec>({
    Mode: deploy?.endpoint_mode,
    Ports: inRanges(
      distinctPorts(ports)
        .map((port) => ({
          ...(port.name === undefined ? {} : { Name: port.name }),
          Protocol: port.protocol,
          TargetPort: port.target,
          ...(port.published === undefined ? {} : { PublishedPort: port.published }),
          PublishMode: port.mode,
        }))
        .sort((a, b) => (a.PublishedPort ?? 0) - (b.PublishedPort ?? 0)),
    ),
  });
}

/** Removes properties whose value is undefined or an empty string, array or object. */
export function dropEmpty<T extends object>(
  value: { readonly [K in keyof T]: T[K] | undefined },
): T {
  return Object.fromEntries(
    Object.entries(value).filter(([, member]) =>
      member !== undefined && member !== "" &&
      !(typeof member === "object" && member !== null && Object.keys(member).length === 0)
    ),
  ) as T;
}
