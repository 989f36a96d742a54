/** The fields of a create request that come from `model/containers/container_settings.ts`. */
import { FleetError } from "../../base/errors.ts";
import {
  checkSettingLabels,
  type ContainerSettings,
  exposedRange,
  settingsOf,
  tmpfsParts,
} from "../../model/containers/container_settings.ts";
import { securityOptions } from "../../model/containers/security_options.ts";
import { hostSharing } from "../../model/services/sharing.ts";
import { settingAccesses } from "../../model/access/setting_access.ts";
import type { Task } from "../../model/tasks/task.ts";
import { cleanPath } from "../../model/data/task_data.ts";

type Json = Record<string, unknown>;

/** The client turns this option into empty lists of paths; the engine does not know it. */
const OPEN_PATHS = "systempaths=unconfined";

/** @throws FleetError if the task has settings that no manager has checked */
export function grantedSettings({ Spec, SettingsChecked }: Task): ContainerSettings {
  checkSettingLabels(Spec.ContainerSpec ?? {});
  const keys = settingAccesses(Spec.ContainerSpec).map(({ key }): string => key).concat(
    hostSharing(Spec.ContainerSpec ?? {}),
  );
  if (keys.length === 0 || SettingsChecked) return settingsOf(Spec.ContainerSpec);
  throw new FleetError(
    "forbidden",
    `${keys.join(", ")} was stored without a check of rights: ` +
      "deploy the service without it, and add it again",
  );
}

export function exposedPorts({ expose = [] }: ContainerSettings): string[] {
  return expose.map(exposedRange).flatMap(({ first, last, protocol }) =>
    Array.from({ length: last - first + 1 }, (_, i) => `${first + i}/${protocol}`)
  );
}

/**
 * Fields of `HostConfig`; those that the task does not set are undefined.
 * @param tmpfsPaths more entries for `Tmpfs`, without options
 */
export function hostSettings(task: Task, tmpfsPaths: readonly string[]): Json {
  const settings = grantedSettings(task);
  const { security_opt: options = [] } = settings;
  const written = [
    ...tmpfsPaths.map((path) => [path, ""] as const),
    ...settings.tmpfs?.map(tmpfsParts) ?? [],
  ];
  // The engine compares these paths with the image's volumes as they are written.
  const tmpfs = written.map(([path, options]) => [cleanPath(path), options]);
  return {
    SecurityOpt: [
      ...securityOptions(task.Spec.ContainerSpec?.Privileges),
      ...options.filter((option) => option !== OPEN_PATHS),
    ],
    ...(options.includes(OPEN_PATHS) ? { MaskedPaths: [], ReadonlyPaths: [] } : {}),
    Annotations: settings.annotations,
    CgroupnsMode: settings.cgroup,
    CgroupParent: settings.cgroup_parent,
    CpuPeriod: settings.cpu_period,
    CpuQuota: settings.cpu_quota,
    CpuRealtimePeriod: settings.cpu_rt_period,
    CpuRealtimeRuntime: settings.cpu_rt_runtime,
    CpuShares: settings.cpu_shares,
    CpusetCpus: settings.cpuset,
    DeviceCgroupRules: settings.device_cgroup_rules,
    DeviceRequests: settings.device_requests?.map((request) => ({
      Driver: request.driver,
      Count: request.count,
      DeviceIDs: request.device_ids,
      Capabilities: request.capabilities && [request.capabilities],
      Options: request.options,
    })),
    MemoryReservation: settings.mem_reservation,
    MemorySwap: settings.memswap_limit,
    MemorySwappiness: settings.mem_swappiness,
    OomKillDisable: settings.oom_kill_disable,
    Runtime: settings.runtime,
    ShmSize: settings.shm_size,
    StorageOpt: settings.storage_opt,
    Tmpfs: tmpfs.length > 0 ? Object.fromEntries(tmpfs) : undefined,
    UsernsMode: settings.userns_mode,
    UTSMode: settings.uts,
    ...diskLimits(settings),
  };
}

function diskLimits({ blkio_config: config = {} }: ContainerSettings): Json {
  const rates = (all: typeof config.device_read_bps): Json[] | undefined =>
    all?.map(({ path, rate }) => ({ Path: path, Rate: rate }));
  return {
    BlkioWeight: config.weight,
    BlkioWeightDevice: config.weight_device?.map((one) => ({ Path: one.path, Weight: one.weight })),
    BlkioDeviceReadBps: rates(config.device_read_bps),
    BlkioDeviceReadIOps: rates(config.device_read_iops),
    BlkioDeviceWriteBps: rates(config.device_write_bps),
    BlkioDeviceWriteIOps: rates(config.device_write_iops),
  };
}
