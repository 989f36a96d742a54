/**
 * Checks the container settings that a service carries in labels (see `container_settings.ts`)
 * against each other and against the rest of its spec.
 */
import {
  checkSettingLabels,
  type ContainerSettings,
  exposedRange,
  SETTING_PREFIX,
  type SettingKey,
  settingsOf,
  tmpfsParts,
} from "./container_settings.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { badField } from "../field_error.ts";

const MAX_PORT = 65_535;
/** The engine's minimum. */
const MIN_RESERVATION_BYTES = 6 * 1024 * 1024;

function refuseSetting(key: SettingKey, message: string): never {
  badField(SETTING_PREFIX + key, message);
}

/**
 * Refuses settings that every engine refuses, before an update stops a running task for them.
 * @throws FleetError invalid
 */
export function validateSettings({ TaskTemplate = {} }: ServiceSpec): void {
  const { ContainerSpec: container = {}, Resources } = TaskTemplate;
  checkSettingLabels(container);
  const settings = settingsOf(container);
  checkMemory(settings, Resources?.Limits?.MemoryBytes ?? 0);
  if (Resources?.Limits?.NanoCPUs) checkNoCpuQuota(settings);
  if (settings.uts && container.Hostname) {
    refuseSetting("uts", "it gives the host's name: leave hostname out");
  }
  checkExposedPorts(settings);
  checkTmpfsTargets(settings, container.Mounts?.map(({ Target }) => Target) ?? []);
}

/** @param limit the memory limit in bytes, or 0 if there is none */
function checkMemory(settings: ContainerSettings, limit: number): void {
  const { memswap_limit: swap = 0, mem_reservation: reserved = 0 } = settings;
  if (swap > 0 && (limit === 0 || swap < limit)) {
    refuseSetting(
      "memswap_limit",
      "it counts memory and swap together: set a mem_limit that is not larger",
    );
  }
  if (reserved > 0 && (reserved < MIN_RESERVATION_BYTES || reserved > (limit || Infinity))) {
    refuseSetting("mem_reservation", "must be at least 6m, and at most the memory limit");
  }
}

function checkNoCpuQuota(settings: ContainerSettings): void {
  for (const key of ["cpu_period", "cpu_quota"] as const) {
    if ((settings[key] ?? 0) > 0) refuseSetting(key, "cpus sets it too: leave one of them out");
  }
}

function checkExposedPorts(settings: ContainerSettings): void {
  let exposed = 0;
  for (const { first, last } of (settings.expose ?? []).map(exposedRange)) {
    exposed += last - first + 1;
    if (first < 1 || last < first || last > MAX_PORT || exposed > 2 * MAX_PORT) {
      refuseSetting(
        "expose",
        `name ports from 1 to ${MAX_PORT}, each once and the lower one first`,
      );
    }
  }
}

function checkTmpfsTargets(
  settings: ContainerSettings,
  mountTargets: readonly (string | undefined)[],
): void {
  const targets = new Set(mountTargets);
  for (const [target] of (settings.tmpfs ?? []).map(tmpfsParts)) {
    if (targets.has(target)) refuseSetting("tmpfs", `duplicate mount point: ${target}`);
    targets.add(target);
  }
}
