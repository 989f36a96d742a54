/**
 * The settings of a container. Each is a container label `io.fleet.setting.KEY`, with the key of a
 * compose file and its long form as JSON.
 */
import * as v from "valibot";
import { maybeJson } from "../../base/parse_json.ts";
import type { ContainerSpec } from "./container_spec.ts";
import { bool, type Infer, int, labels, list, oneOf, opt, str, uint } from "../json.ts";
import { badField } from "../field_error.ts";

export const SETTING_PREFIX = "io.fleet.setting.";

type Text = v.GenericSchema<string>;

/** A text that matches `pattern`. The refusal shows `example`. */
const like = (pattern: RegExp, example: string): Text =>
  v.pipe(str, v.regex(pattern, `write it like ${example}`));
const between = (min: number, max: number): v.GenericSchema<number> =>
  v.pipe(int, v.check((n) => n >= min && n <= max, `must be from ${min} to ${max}`));

/** The engine also takes options such as `bind`, which would mount something else. */
const TMPFS_OPTION =
  /^(defaults|r[ow]|(no)?(suid|dev|exec|mand|(dir|rel|strict)?atime)|(a|dir)?sync|r?(private|shared|slave)|(size|nr_inodes|nr_blocks)=\d+[kmgtKMGT%]?|mode=[0-7]{1,5}|[ug]id=\d+|mpol=[\w:=-]+)$/;

/** Splits `/run:uid=5,exec` into its path and its options. */
export function tmpfsParts(text: string): [target: string, options: string] {
  const [target = "", ...rest] = text.split(":");
  return [target, rest.join(":")];
}

const Tmpfs: Text = v.pipe(
  str,
  v.check((text) => {
    const [target, options] = tmpfsParts(text);
    return /^\/./.test(target) && options.split(",").every((option) => TMPFS_OPTION.test(option));
  }, "write it like /run:size=64m,mode=1777,uid=1000,gid=1000,exec"),
);

/** A command that runs in the container after its start or before its stop. */
const Hook = v.strictObject({
  command: v.pipe(list(str), v.nonEmpty("needs a command")),
  user: opt(str),
  privileged: opt(bool),
  working_dir: opt(str),
  environment: opt(labels),
});
export type Hook = Infer<typeof Hook>;

/** A hook in a container of its own. Without a command, it runs that of its image. */
const PreStart = v.strictObject({
  ...Hook.entries,
  command: list(str),
  image: opt(like(/^\w[\w.:/@-]*$/, "alpine:3")),
  per_replica: opt(bool),
});
export type PreStart = Infer<typeof PreStart>;

const DeviceRequest = v.strictObject({
  driver: opt(str),
  /** -1 stands for all devices. */
  count: opt(between(-1, 1024)),
  device_ids: opt(list(str)),
  capabilities: opt(list(str)),
  options: opt(labels),
});
export type DeviceRequest = Infer<typeof DeviceRequest>;

const disk = like(/^\/dev\/./, "/dev/sda");
const rates = opt(list(v.strictObject({ path: disk, rate: uint })));

/** The valid values of each setting. Sizes are in bytes, and CPU times in microseconds. */
const SCHEMAS = {
  annotations: labels,
  blkio_config: v.strictObject({
    weight: opt(between(0, 1000)),
    weight_device: opt(list(v.strictObject({ path: disk, weight: between(0, 1000) }))),
    device_read_bps: rates,
    device_read_iops: rates,
    device_write_bps: rates,
    device_write_iops: rates,
  }),
  cgroup: oneOf(["host", "private"], "write host or private"),
  cgroup_parent: str,
  cpu_period: between(1000, 1_000_000),
  cpu_quota: v.pipe(int, v.check((n) => n === -1 || n >= 1000, "must be -1 or at least 1000")),
  cpu_rt_period: uint,
  cpu_rt_runtime: uint,
  cpu_shares: uint,
  cpuset: like(/^\d+(-\d+)?(,\d+(-\d+)?)*$/, "0-3 or 0,2"),
  device_cgroup_rules: list(like(/^[acb] (\d+|\*):(\d+|\*) [rwm]{1,3}$/, '"c 188:* rwm"')),
  /** From `gpus`, reserved devices and CDI names. */
  device_requests: list(DeviceRequest),
  domainname: str,
  /** Clears the image's entrypoint, which an empty `Command` does not. */
  empty_entrypoint: bool,
  expose: list(like(/^\d{1,5}(-\d{1,5})?(\/(tcp|udp|sctp))?$/, "80, 8000-8010 or 53/udp")),
  /** `{{` in a variable is text and no template. */
  literal_environment: bool,
  mem_reservation: uint,
  mem_swappiness: between(-1, 100),
  memswap_limit: between(-1, Number.MAX_SAFE_INTEGER),
  oom_kill_disable: bool,
  platform: like(/^linux\/\w+(\/[\w.]+)?$/, "linux/amd64"),
  post_start: list(Hook),
  pre_start: list(PreStart),
  pre_stop: list(Hook),
  pull_policy: oneOf(["always", "missing", "never"], "write always, missing or never"),
  runtime: like(/^[\w.-]+$/, "nvidia"),
  /** Only the options that `Privileges` has no field for. */
  security_opt: list(like(
    /^(apparmor=.+|label=(nested|filetype:.+)|seccomp=builtin|systempaths=unconfined|writable-cgroups(=true|=false)?|no-new-privileges=false)$/,
    "no-new-privileges, seccomp=FILE, apparmor=PROFILE or label=type:TYPE",
  )),
  shm_size: uint,
  storage_opt: labels,
  /** Only the entries with options that a mount has no field for. */
  tmpfs: list(Tmpfs),
  userns_mode: oneOf(["host"], "write host, or leave it out"),
  uts: oneOf(["host"], "write host, or leave it out"),
};

export type SettingKey = keyof typeof SCHEMAS;
export type ContainerSettings = { readonly [K in SettingKey]?: Infer<typeof SCHEMAS[K]> };

export const isSettingLabel = (name: string): boolean => name.startsWith(SETTING_PREFIX);

/** Says what is wrong with a setting, if anything is. */
function settingProblem(key: string, value: unknown): string | undefined {
  if (!Object.hasOwn(SCHEMAS, key)) return "there is no such setting: remove the label";
  const message = "the value has the wrong form: write it as JSON, as fleet stack deploy does";
  return v.safeParse(SCHEMAS[key as SettingKey], value, { abortEarly: true, message })
    .issues?.[0].message;
}

/** The key and the parsed value of each setting label, whether it is valid or not. */
function entriesOf(container: ContainerSpec | undefined): [string, unknown][] {
  return Object.entries(container?.Labels ?? {})
    .filter(([name]) => isSettingLabel(name))
    .map(([name, text]) => [name.slice(SETTING_PREFIX.length), maybeJson(text)]);
}

/**
 * The container's valid settings. Invalid ones are left out without an error: a stored spec can
 * have them, and they must not stop a control loop.
 */
export function settingsOf(container: ContainerSpec | undefined): ContainerSettings {
  return Object.fromEntries(entriesOf(container).filter((entry) => !settingProblem(...entry)));
}

/** @throws FleetError invalid if a label is no valid setting */
export function checkSettingLabels(container: ContainerSpec): void {
  for (const [key, value] of entriesOf(container)) {
    const problem = settingProblem(key, value);
    if (problem) badField(SETTING_PREFIX + key, problem);
  }
}

/**
 * The labels that carry these settings. Equal settings give equal labels, whatever the order of
 * their fields.
 */
export function settingLabels(settings: ContainerSettings): Record<string, string> {
  return Object.fromEntries(
    Object.entries(settings).sort(([a], [b]) => a < b ? -1 : 1).map(([key, value]) => {
      const read = v.safeParse(SCHEMAS[key as SettingKey], value);
      return [SETTING_PREFIX + key, JSON.stringify(read.success ? read.output : value)];
    }),
  );
}

/** Reads an entry of `expose`. */
export function exposedRange(text: string): { first: number; last: number; protocol: string } {
  const [range = "", protocol = "tcp"] = text.split("/");
  const [first = 0, last = first] = range.split("-").map(Number);
  return { first, last, protocol };
}
