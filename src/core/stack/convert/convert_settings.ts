/** Converts between the keys of a service and the labels of its settings. */
import { FleetError } from "../../../base/errors.ts";
import { clusterImage } from "../../../model/images/cluster_image.ts";
import {
  type ContainerSettings,
  type DeviceRequest,
  isSettingLabel,
  settingLabels,
  settingsOf,
} from "../../../model/containers/container_settings.ts";
import type { ContainerSpec } from "../../../model/containers/container_spec.ts";
import { isCdiName } from "../../../model/nodes/equipment.ts";
import { privilegesOf, securityOptions } from "../../../model/containers/security_options.ts";
import { fitsMount } from "./convert_mounts.ts";
import type { Rules } from "../rules.ts";
import type { Deploy, ServiceEntry } from "../stack_file.ts";

/** Settings that may still be undefined or have their default value. */
type Draft = { readonly [K in keyof ContainerSettings]?: ContainerSettings[K] | undefined };

/** The keys whose value becomes the setting of the same name, unchanged. */
const PLAIN = [
  "annotations",
  "blkio_config",
  "cgroup",
  "cgroup_parent",
  "cpu_period",
  "cpu_quota",
  "cpu_rt_period",
  "cpu_rt_runtime",
  "cpu_shares",
  "cpuset",
  "device_cgroup_rules",
  "domainname",
  "expose",
  "mem_reservation",
  "mem_swappiness",
  "memswap_limit",
  "oom_kill_disable",
  "post_start",
  "pre_start",
  "pre_stop",
  "runtime",
  "shm_size",
  "storage_opt",
  "userns_mode",
  "uts",
] as const;

/** The container labels for a service's settings. */
export function convertSettings(entry: ServiceEntry, rules: Rules): Record<string, string> {
  const { image = "", platform, pull_policy: pull } = entry;
  return settingLabels(withoutDefaults({
    ...Object.fromEntries(PLAIN.map((key) => [key, entry[key]])),
    device_requests: deviceRequests(entry),
    // Of these two keys, only the entries that the spec's `Privileges` and `Mounts` cannot hold.
    security_opt: privilegesOf(entry.security_opt).others,
    tmpfs: entry.tmpfs?.filter((text) => !fitsMount(text)),
    // An image of the cluster was built for its platform, and nodes must pull it from there.
    ...(clusterImage(image) ? {} : { platform, pull_policy: pull === "build" ? undefined : pull }),
    ...(rules === "compose" ? composeMeanings(entry) : {}),
  }));
}

/**
 * Settings that give three keys their Compose meaning, where Swarm reads them differently: an empty
 * `entrypoint` clears the image's, `{{` in `environment` is no template, and reserved memory is
 * also the container's soft limit.
 */
function composeMeanings(
  { entrypoint, environment = {}, deploy, mem_reservation }: ServiceEntry,
): Draft {
  return {
    empty_entrypoint: entrypoint?.length === 0,
    literal_environment: Object.values(environment).some((value) => value?.includes("{{")),
    mem_reservation: mem_reservation ?? deploy?.resources?.reservations?.memory,
  };
}

function withoutDefaults<T extends object>(settings: T): { [K in keyof T]?: NonNullable<T[K]> } {
  const kept = Object.entries(settings).filter(([key, value]) => !isDefault(key, value));
  return Object.fromEntries(kept) as { [K in keyof T]?: NonNullable<T[K]> };
}

function isDefault(key: string, value: unknown): boolean {
  if (value instanceof Object) return Object.keys(value).length === 0;
  // This is the only setting for which 0 differs from no value.
  if (key === "mem_swappiness" && value === 0) return false;
  return !value;
}

function deviceRequests({ deploy, devices = [], gpus = [] }: ServiceEntry): DeviceRequest[] {
  // A CDI name, such as `nvidia.com/gpu=all`, is a request to a driver and not a device's path.
  const names = devices.filter(isCdiName);
  return [
    ...deploy?.resources?.reservations?.devices ?? [],
    ...(names.length > 0 ? [{ driver: "cdi", device_ids: names }] : []),
    ...gpus,
  ];
}

/**
 * `deploy.resources`, with the limits from the keys `cpus`, `mem_limit` and `pids_limit`.
 * @throws FleetError invalid if the two ways to write a limit disagree
 */
export function resourcesOf(
  { deploy, cpus = 0, mem_limit, pids_limit }: ServiceEntry,
): Deploy["resources"] {
  let resources = deploy?.resources;
  const limits = [
    { key: "cpus", field: "cpus", value: Math.round(cpus * 1e9) },
    { key: "mem_limit", field: "memory", value: mem_limit },
    { key: "pids_limit", field: "pids", value: pids_limit },
  ] as const;
  for (const { key, field, value } of limits) {
    if (!value) continue;
    const inDeploy = resources?.limits?.[field];
    if (inDeploy && inDeploy !== value) {
      throw new FleetError(
        "invalid",
        `${key} and deploy.resources.limits.${field} differ: leave one of them out`,
      );
    }
    resources = { ...resources, limits: { ...resources?.limits, [field]: value } };
  }
  return resources;
}

/**
 * The reverse of {@link convertSettings}, for an export: turns the labels of settings into keys of
 * the service. Settings for which a compose file has no key stay labels.
 */
export function withSettingKeys(
  { labels = {}, ...entry }: ServiceEntry,
  container: ContainerSpec = {},
): ServiceEntry {
  const {
    device_requests: requests,
    security_opt = [],
    tmpfs = [],
    empty_entrypoint,
    literal_environment,
    ...plain
  } = settingsOf(container);
  const resources = entry.deploy?.resources;
  const reservations = { ...resources?.reservations, devices: [...requests ?? []] };
  return {
    ...entry,
    ...plain,
    ...withoutDefaults({
      labels: {
        ...Object.fromEntries(Object.entries(labels).filter(([name]) => !isSettingLabel(name))),
        ...settingLabels(withoutDefaults({ empty_entrypoint, literal_environment })),
      },
      security_opt: [...securityOptions(container.Privileges), ...security_opt],
      tmpfs: [...tmpfs],
      deploy: requests && { ...entry.deploy, resources: { ...resources, reservations } },
    }),
  };
}
