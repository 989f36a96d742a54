/** Reads the settings of a service: the keys that Docker Compose has and `docker stack` lacks. */
import { usualArchitecture } from "../../../model/nodes/architecture.ts";
import type {
  ContainerSettings,
  Hook,
  PreStart,
} from "../../../model/containers/container_settings.ts";
import type { Cursor } from "../yaml/cursor.ts";
import {
  bytes,
  checkedEntries,
  count,
  flag,
  type Readers,
  readFields,
  strings,
  text,
} from "../yaml/keys.ts";
import { absolutePath, type BaseFolders } from "../paths.ts";
import { readGpus } from "./read_device_requests.ts";
import { readCommand, readPairs, readTexts } from "./read_texts.ts";
import type { SettingKeys } from "../stack_file.ts";
import type { Rules } from "../rules.ts";

const NS_PER_MICROSECOND = 1000;

/** Reads a number of microseconds, or a duration with a unit such as `50ms`. */
const microseconds = (at: Cursor): number =>
  /[a-z]$/.test(at.text()) ? Math.round(at.duration() / NS_PER_MICROSECOND) : at.integer(-1);

/** `cgroupns_mode` is another name for `cgroup`. */
export type WrittenSettings = SettingKeys & { cgroupns_mode?: string };

/**
 * A reader only converts its value. `check_stack.ts` checks the values later, as a manager does.
 */
const readers = (
  places: BaseFolders,
  rules: Rules,
): Readers<Record<keyof WrittenSettings, unknown>> => ({
  annotations: readTexts,
  blkio_config: readDiskLimits,
  cgroup: text,
  cgroup_parent: text,
  cgroupns_mode: text,
  cpu_period: microseconds,
  cpu_quota: microseconds,
  cpu_rt_period: microseconds,
  cpu_rt_runtime: microseconds,
  cpu_shares: count,
  cpus: (at) => at.nanoCpus() / 1e9,
  cpuset: text,
  device_cgroup_rules: strings,
  domainname: text,
  expose: (at) => at.strings().map((port) => port.toLowerCase()),
  gpus: readGpus,
  label_file: (at) => at.stringOrList().map((path) => absolutePath(path, places)),
  mem_limit: bytes,
  mem_reservation: bytes,
  mem_swappiness: (at) => at.integer(-1),
  memswap_limit: (at) => at.text() === "-1" ? -1 : at.bytes(),
  oom_kill_disable: flag,
  pids_limit: (at) => at.integer(-1),
  platform: readPlatform,
  post_start: (at) => at.items().map((item) => readHook(item, rules)),
  pre_start: (at) => at.items().map((item) => readPreStart(item, rules)),
  pre_stop: (at) => at.items().map((item) => readHook(item, rules)),
  pull_policy: readPullPolicy,
  runtime: text,
  security_opt: (at) => at.strings().map((option) => securityOption(option, places)),
  shm_size: bytes,
  storage_opt: readTexts,
  userns_mode: text,
  uts: text,
});

/** The readers of all settings. They skip an empty text, which an unset variable leaves. */
export function settingReaders(places: BaseFolders, rules: Rules): Readers<WrittenSettings> {
  return Object.fromEntries(
    Object.entries(readers(places, rules))
      .map(([key, read]) => [key, (at: Cursor) => at.value === "" ? undefined : read(at)]),
  ) as Readers<WrittenSettings>;
}

/**
 * Reads a platform as `os/architecture`. Returns "" for `linux` alone, because every node runs it.
 */
function readPlatform(at: Cursor): string {
  const given = at.text().toLowerCase();
  if (given === "linux") return "";
  return given.includes("/") ? given : `linux/${usualArchitecture(given)}`;
}

function readPullPolicy(at: Cursor): string {
  if (/^(refresh|daily|weekly|every_(\d+[wdhms])+)$/.test(at.text())) {
    at.note("fleet looks for a newer image at every deployment; write missing to keep the image");
    return "always";
  }
  const word = at.word("always", "build", "if_not_present", "missing", "never");
  return word === "if_not_present" ? "missing" : word;
}

/** Gives an option the form `name=value`, and a seccomp profile its absolute path. */
function securityOption(option: string, places: BaseFolders): string {
  const [, name = "", value = "true"] = /^([^:=]*)(?:[:=]\s*([^]*))?$/.exec(option)!;
  if (name === "no-new-privileges") return `${name}=${value.replace(/^(1|t|true)$/i, "true")}`;
  const isFile = name === "seccomp" && !/^(unconfined$|builtin$|\{)/.test(value);
  return `${name}=${isFile ? absolutePath(value, places) : value}`;
}

const hookReaders = (rules: Rules): Readers<Hook> => ({
  command: (value) => readCommand(value, rules),
  environment: readHookEnvironment,
  privileged: flag,
  user: text,
  working_dir: text,
});

function readHookEnvironment(at: Cursor): Record<string, string> {
  const variables = readPairs(at).map(([name, value]) => {
    if (value === null) at.fail(`${name} has no value: write ${name}=\${${name}}`);
    return [name, value];
  });
  return Object.fromEntries(variables);
}

function readHook(at: Cursor, rules: Rules): Hook {
  return { command: [], ...readFields(at, hookReaders(rules)) };
}

function readPreStart(at: Cursor, rules: Rules): PreStart {
  const step = readFields<PreStart>(at, { ...hookReaders(rules), image: text, per_replica: flag });
  return { command: [], ...step };
}

function readDiskLimits(at: Cursor): ContainerSettings["blkio_config"] {
  return readFields<NonNullable<ContainerSettings["blkio_config"]>>(at, {
    device_read_bps: readRates,
    device_read_iops: readRates,
    device_write_bps: readRates,
    device_write_iops: readRates,
    weight: count,
    weight_device: (list) => readDeviceLimits(list, "weight"),
  });
}

const readRates = (list: Cursor) => readDeviceLimits(list, "rate");

/** Reads a list whose items have a device's `path` and the key `amount`. */
function readDeviceLimits<K extends "rate" | "weight">(list: Cursor, amount: K) {
  return list.items().map((item) => {
    if (checkedEntries(item, { known: ["path", amount] }).length < 2) {
      item.fail(`needs path and ${amount}`);
    }
    const limit = { path: item.child("path").text(), [amount]: item.child(amount).bytes() };
    return limit as { path: string } & Record<K, number>;
  });
}
