/** Reads the keys of a service that set up its container, and that `docker stack` lacks. */
import { usualArchitecture } from "../../model/architecture.ts";
import type { ContainerSettings, Hook } from "../../model/container_settings.ts";
import type { Cursor } from "./cursor.ts";
import { checkedEntries } from "./keys.ts";
import { absolutePath } from "./paths.ts";
import type { Places } from "./paths.ts";
import { readGpus } from "./read_device_requests.ts";
import { readCommand, readPairs, readTexts } from "./read_texts.ts";
import type { SettingKeys } from "./stack_file.ts";

type Reader = (at: Cursor, places: Places) => unknown;

const NS_PER_MICROSECOND = 1000;

const text: Reader = (at) => at.text();
const bytes: Reader = (at) => at.bytes();
const microseconds: Reader = (at) =>
  /[a-z]$/.test(at.text()) ? Math.round(at.duration() / NS_PER_MICROSECOND) : at.integer(-1);

/** The managers' own rules check the values later, in `check_stack.ts`. */
const READERS: Readonly<Record<keyof SettingKeys, Reader>> = {
  annotations: readTexts,
  blkio_config: readDiskLimits,
  cgroup: text,
  cgroup_parent: text,
  cpu_period: microseconds,
  cpu_quota: microseconds,
  cpu_rt_period: microseconds,
  cpu_rt_runtime: microseconds,
  cpu_shares: (at) => at.integer(0),
  cpus: (at) => at.nanoCpus() / 1e9,
  cpuset: text,
  device_cgroup_rules: (at) => at.strings(),
  domainname: text,
  expose: (at) => at.strings().map((port) => port.toLowerCase()),
  gpus: readGpus,
  label_file: (at, places) => at.stringOrList().map((path) => absolutePath(path, places)),
  mem_limit: bytes,
  mem_reservation: bytes,
  mem_swappiness: (at) => at.integer(-1),
  memswap_limit: (at) => at.text() === "-1" ? -1 : at.bytes(),
  oom_kill_disable: (at) => at.boolean(),
  pids_limit: (at) => at.integer(-1),
  platform: readPlatform,
  post_start: (at) => at.items().map(readHook),
  pre_stop: (at) => at.items().map(readHook),
  pull_policy: readPullPolicy,
  runtime: text,
  security_opt: (at, places) => at.strings().map((option) => securityOption(option, places)),
  shm_size: bytes,
  storage_opt: readTexts,
  userns_mode: text,
  uts: text,
};

/** Returns undefined for a key of another kind. @throws FleetError invalid */
export function readSetting(key: string, at: Cursor, places: Places): SettingKeys | undefined {
  const name = key === "cgroupns_mode" ? "cgroup" : key;
  if (!Object.hasOwn(READERS, name)) return undefined;
  // An unset variable leaves an empty text.
  return at.value === "" ? {} : { [name]: READERS[name as keyof SettingKeys](at, places) };
}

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
function securityOption(option: string, places: Places): string {
  const [, name = "", value = "true"] = /^([^:=]*)(?:[:=]\s*([^]*))?$/.exec(option)!;
  if (name === "no-new-privileges") return `${name}=${value.replace(/^(1|t|true)$/i, "true")}`;
  const isFile = name === "seccomp" && !/^(unconfined$|builtin$|\{)/.test(value);
  return `${name}=${isFile ? absolutePath(value, places) : value}`;
}

function readHook(at: Cursor): Hook {
  let hook: Hook = { command: [] };
  const known = ["command", "environment", "privileged", "user", "working_dir"];
  for (const [key, value] of checkedEntries(at, { known })) {
    if (key === "command") hook = { ...hook, command: readCommand(value) };
    else if (key === "privileged") hook = { ...hook, privileged: value.boolean() };
    else if (key === "environment") {
      const pairs = readPairs(value).map((
        [name, text],
      ) => [name, text ?? value.fail(`${name} has no value: write ${name}=\${${name}}`)]);
      hook = { ...hook, environment: Object.fromEntries(pairs) };
    } else hook = { ...hook, [key]: value.text() };
  }
  return hook;
}

function readDiskLimits(at: Cursor): ContainerSettings["blkio_config"] {
  const known = [
    "device_read_bps",
    "device_read_iops",
    "device_write_bps",
    "device_write_iops",
    "weight",
    "weight_device",
  ];
  return Object.fromEntries(
    checkedEntries(at, { known }).map(([key, value]) => {
      if (key === "weight") return [key, value.integer(0)];
      const amount = key === "weight_device" ? "weight" : "rate";
      const limits = value.items().map((item) => {
        if (checkedEntries(item, { known: ["path", amount] }).length < 2) {
          item.fail(`needs path and ${amount}`);
        }
        return { path: item.child("path").text(), [amount]: item.child(amount).bytes() };
      });
      return [key, limits];
    }),
  );
}
