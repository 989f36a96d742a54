import { FleetError } from "@/src/base/errors.ts";
import type { ConfigReference, ContainerSpec } from "@/src/model/containers/container_spec.ts";
import type {
  Placement,
  ServiceMode,
  ServiceSpec,
  TaskSpec,
} from "@/src/model/services/service_spec.ts";
import { createCapabilities } from "@/src/model/containers/capabilities.ts";
import { scalingOf } from "@/src/model/services/scaling.ts";
import { domainsIn } from "@/src/model/domains/service_domains.ts";
import { scheduleOf } from "@/src/model/services/schedule.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { fileTarget, parseFileReference } from "./file_reference.ts";
import { type CreateFlags, withHostAccess } from "./service_flags.ts";
import { checkLoginHasDomain, withLabelFlags } from "./label_flags.ts";
import { parseMount } from "./mount.ts";
import { parseNetworkAttachment } from "./network_attachment.ts";
import { parsePair, toRecord } from "./pairs.ts";
import * as parts from "./parts.ts";
import { parsePublish, sourceLabels } from "./publish.ts";
import { shellWords } from "@/src/base/shell_words.ts";
import { parseUlimit } from "./ulimit.ts";

/**
 * Builds the service spec for `service create`. `args` holds the container's command and its
 * arguments. `environment` holds the resolved variables from `--env-file` and `--env`. The spec
 * refers to networks, secrets and configs by name; `withIds` adds their ids.
 * @throws FleetError invalid
 */
export function createServiceSpec(
  flags: CreateFlags,
  image: string,
  args: readonly string[],
  environment: readonly string[],
): ServiceSpec {
  checkModeFlags(flags);
  const restart = parts.restartPolicy(flags);
  const task = parts.compact<TaskSpec>({
    ContainerSpec: containerSpec(flags, image, args, environment),
    Resources: parts.resources(
      flags,
      flags.genericResource && parts.genericResources(flags.genericResource),
    ),
    RestartPolicy: parts.unlessEmpty(restart),
    Placement: placement(flags),
    Networks: flags.network?.map(parseNetworkAttachment),
    LogDriver: logDriver(flags),
  });
  const ports = (flags.publish ?? []).flatMap(parsePublish);
  const spec = parts.compact<ServiceSpec>({
    Name: flags.name,
    Labels: withLabelFlags(
      { ...toRecord(flags.label), ...sourceLabels(flags.publish ?? []) },
      flags,
    ),
    TaskTemplate: task,
    Mode: serviceMode(flags),
    UpdateConfig: parts.updateConfig("update", flags, undefined),
    RollbackConfig: parts.updateConfig("rollback", flags, undefined),
    EndpointSpec: {
      Mode: flags.endpointMode ?? "vip",
      ...(ports.length > 0 ? { Ports: ports } : {}),
    },
    Backoff: flags.restartBackoff,
  });
  checkLoginHasDomain(spec.Labels, flags);
  scheduleOf(spec);
  scalingOf(spec);
  domainsIn(spec, { traefik: false });
  return spec;
}

/** Removes duplicate variables. The last occurrence wins and keeps its position. */
function mergedEnvironment(entries: readonly string[]): string[] {
  const byName = new Map<string, string>();
  for (const entry of entries) {
    const name = entry.split("=", 1)[0] ?? "";
    byName.delete(name);
    byName.set(name, entry);
  }
  return [...byName.values()];
}

function containerSpec(
  flags: CreateFlags,
  image: string,
  args: readonly string[],
  environment: readonly string[],
): ContainerSpec {
  const capabilities = createCapabilities(flags.capAdd, flags.capDrop);
  const credential = flags.credentialSpec === undefined
    ? undefined
    : parts.credentialSpec(flags.credentialSpec);
  const configs = (flags.config ?? []).map((text): ConfigReference => {
    const file = parseFileReference("config", text);
    return { File: fileTarget(file), ConfigName: file.source };
  });
  if (credential?.Config !== undefined) {
    // The credential spec is stored in a config. The engine can only read that config if the
    // service also lists it.
    configs.push({ ConfigName: credential.Config, Runtime: {} });
  }
  const secrets = (flags.secret ?? []).map((text) => {
    const file = parseFileReference("secret", text);
    return { File: fileTarget(file), SecretName: file.source };
  });
  const some = <T>(list: readonly T[] | undefined) => list?.length ? list : undefined;
  return parts.compact<ContainerSpec>({
    Image: taggedImage(image),
    Labels: withHostAccess(flags.containerLabel && toRecord(flags.containerLabel), flags),
    Command: flags.entrypoint === undefined ? undefined : shellWords(flags.entrypoint),
    Args: some(args),
    Env: some(mergedEnvironment(environment)),
    ...parts.containerFields(flags),
    Groups: some(flags.group),
    Privileges: credential && { CredentialSpec: credential },
    Mounts: some(flags.mount?.map(parseMount)),
    Healthcheck: parts.healthcheck(flags, undefined),
    Hosts: some(flags.host?.map(parts.hostEntry)),
    DNSConfig: parts.unlessEmpty(parts.compact({
      Nameservers: some(flags.dns),
      Search: some(flags.dnsSearch),
      Options: some(flags.dnsOption),
    })),
    Secrets: some(secrets),
    Configs: some(configs),
    Sysctls: flags.sysctl && Object.fromEntries(flags.sysctl.map(parsePair)),
    CapabilityAdd: some(capabilities.add),
    CapabilityDrop: some(capabilities.drop),
    Ulimits: some(flags.ulimit?.map(parseUlimit)),
  });
}

function placement(flags: CreateFlags): Placement | undefined {
  return parts.unlessEmpty(parts.compact<Placement>({
    Constraints: flags.constraint,
    Preferences: flags.placementPref?.map(parts.placementPreference),
    MaxReplicas: flags.replicasMaxPerNode,
  }));
}

function logDriver(flags: CreateFlags): TaskSpec["LogDriver"] | undefined {
  if (flags.logDriver === undefined && flags.logOpt === undefined) return undefined;
  return {
    ...(flags.logDriver === undefined ? {} : { Name: flags.logDriver }),
    ...(flags.logOpt ? { Options: toRecord(flags.logOpt) } : {}),
  };
}

function checkModeFlags(flags: CreateFlags): void {
  const mode = flags.mode ?? "replicated";
  const only = (flag: string, given: unknown, ...modes: string[]) => {
    if (given !== undefined && !modes.includes(mode)) {
      throw new FleetError(
        "invalid",
        `--${flag} needs --mode ${modes.join(" or ")}, not ${mode}`,
      );
    }
  };
  only("replicas", flags.replicas, "replicated", "replicated-job");
  only("replicas-max-per-node", flags.replicasMaxPerNode, "replicated", "replicated-job");
  only("max-concurrent", flags.maxConcurrent, "replicated-job");
}

function serviceMode(flags: CreateFlags): ServiceMode {
  switch (flags.mode ?? "replicated") {
    case "global":
      return { Global: {} };
    case "global-job":
      return { GlobalJob: {} };
    case "replicated-job": {
      const total = flags.replicas ?? 1;
      return {
        ReplicatedJob: { MaxConcurrent: flags.maxConcurrent ?? total, TotalCompletions: total },
      };
    }
    default:
      return { Replicated: flags.replicas === undefined ? {} : { Replicas: flags.replicas } };
  }
}
