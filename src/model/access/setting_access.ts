/**
 * Says which container settings of a compose file reach the host, such as `cgroup: host` or
 * `runtime`. The checks of a person's role and of the cluster's policy both use this list.
 */
import {
  type ContainerSettings,
  type DeviceRequest,
  type Hook,
  type SettingKey,
  settingsOf,
} from "../containers/container_settings.ts";
import type { ContainerSpec } from "../containers/container_spec.ts";

/** A setting that reaches the host. Every such setting needs the role that gives host access. */
export interface SettingAccess {
  readonly key: SettingKey;
  /** What the container gets, in the words of messages. */
  readonly what: string;
  /** The setting's value. */
  readonly detail: unknown;
  /** The switch of the policy that it needs as well. `what` is then a plural. */
  readonly setting?: "Privileged" | "Devices";
}

type Access = Pick<SettingAccess, "what" | "setting">;
/** Returns the access that a setting's value gives, or undefined if it gives none. */
type Rule<T> = (value: T) => Access | undefined;

const harmless: Rule<unknown> = () => undefined;
const always = (what: string): Rule<unknown> => () => ({ what });

function hookAccess(hooks: readonly Hook[]): Access | undefined {
  if (!hooks.some(({ privileged }) => privileged)) return undefined;
  return { what: "privileged hooks", setting: "Privileged" };
}

/** Names the requested devices in a message. */
const requestName = ({ driver, device_ids, capabilities }: DeviceRequest): string =>
  (driver === "cdi" ? device_ids : capabilities)?.join(", ") || driver || "any";

/** The type makes each new setting say whether it reaches the host. */
const RULES: { readonly [K in SettingKey]: Rule<NonNullable<ContainerSettings[K]>> } = {
  // Runtimes act on annotations: runc passes some to systemd, such as the allowed devices.
  annotations: always("annotations for its runtime"),
  blkio_config: harmless,
  cgroup: (mode) => mode === "host" ? { what: "the cgroups of its hosts" } : undefined,
  cgroup_parent: always("a parent cgroup of its choice"),
  cpu_period: harmless,
  cpu_quota: harmless,
  cpu_rt_period: always("real-time scheduling"),
  cpu_rt_runtime: always("real-time scheduling"),
  cpu_shares: harmless,
  cpuset: harmless,
  device_cgroup_rules: (rules) => ({
    what: `device rules (${rules.join(", ")})`,
    setting: "Devices",
  }),
  device_requests: (requests) => ({
    what: `requests for devices (${requests.map(requestName).join(", ")})`,
    setting: "Devices",
  }),
  domainname: harmless,
  empty_entrypoint: harmless,
  expose: harmless,
  literal_environment: harmless,
  mem_reservation: harmless,
  mem_swappiness: harmless,
  memswap_limit: harmless,
  oom_kill_disable: harmless,
  platform: harmless,
  post_start: hookAccess,
  pre_start: hookAccess,
  pre_stop: hookAccess,
  pull_policy: harmless,
  // The runtimes for GPUs add the devices that a variable names. Even runc can be a way out of a
  // sandbox that is the engine's default.
  runtime: (name) =>
    /^(nvidia|amd)/.test(name)
      ? { what: `devices of the runtime ${name}`, setting: "Devices" }
      : { what: `the runtime ${name}` },
  security_opt: (options) =>
    options.includes("systempaths=unconfined")
      ? { what: "unconfined system paths", setting: "Privileged" }
      : { what: `the security options ${options.join(", ")}` },
  shm_size: harmless,
  storage_opt: harmless,
  tmpfs: harmless,
  userns_mode: always("the users of its hosts"),
  uts: always("the host name of its hosts"),
};

/** The container's settings that reach the host. */
export function settingAccesses(container: ContainerSpec | undefined): SettingAccess[] {
  return Object.entries(settingsOf(container)).flatMap(([name, detail]) => {
    const key = name as SettingKey;
    const access = (RULES[key] as Rule<unknown>)(detail);
    return access ? [{ key, detail, ...access }] : [];
  });
}
