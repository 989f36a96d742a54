import { ownValue } from "../../base/own_value.ts";
import type { Cursor } from "./cursor.ts";

/**
 * The keys that a mapping may have. Keys that are in none of these lists are refused, except `x-…`,
 * which users can choose freely.
 */
export interface Keys {
  readonly known: readonly string[];
  /** Keys that have no effect on a cluster. They are ignored with a warning. */
  readonly unsupported?: readonly string[];
  /** Keys that are ignored, each mapped to its own warning message. */
  readonly ignored?: Readonly<Record<string, string>>;
  /** Keys that cause an error, each mapped to advice on what to write instead. */
  readonly refused?: Readonly<Record<string, string>>;
}

/**
 * Returns the mapping's entries whose key is known and whose value is not null. Other keys cause an
 * error or a warning.
 */
export function checkedEntries(at: Cursor, keys: Keys): [string, Cursor][] {
  const out: [string, Cursor][] = [];
  for (const [key, value] of at.entries()) {
    const refused = ownValue(keys.refused, key);
    const ignored = ownValue(keys.ignored, key);
    if (keys.known.includes(key)) {
      if (!value.isNull) out.push([key, value]);
    } else if (refused !== undefined) value.fail(refused);
    else if (ignored !== undefined) value.note(`ignored: ${ignored}`);
    else if (keys.unsupported?.includes(key)) value.unsupported();
    else if (!key.startsWith("x-")) {
      const near = nearest(key, [...keys.known, ...(keys.unsupported ?? [])]);
      value.fail(near === undefined ? "unknown key" : `unknown key; did you mean ${near}?`);
    }
  }
  return out;
}

/** Maximum edit distance for a "did you mean" suggestion. */
const MAX_DISTANCE = 2;

export function nearest(word: string, words: readonly string[]): string | undefined {
  let best: string | undefined;
  let least = Math.min(MAX_DISTANCE, Math.floor(word.length / 2)) + 1;
  for (const candidate of words) {
    if (Math.abs(word.length - candidate.length) >= least) continue;
    const distance = editDistance(word, candidate);
    if (distance < least) [best, least] = [candidate, distance];
  }
  return best;
}

function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const swap = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(swap, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}

const NO_MODELS = "nodes have no Docker Model Runner: run the model's server as a service";
const WINDOWS_ONLY = "engines apply it only on Windows; set cpus";

export const FILE_KEYS: Keys = {
  known: ["version", "name", "include", "services", "networks", "volumes", "secrets", "configs"],
  refused: { models: NO_MODELS },
};

/** The keys of `read_settings.ts`. */
const SETTINGS = [
  "annotations",
  "blkio_config",
  "cgroup",
  "cgroup_parent",
  "cgroupns_mode",
  "cpu_period",
  "cpu_quota",
  "cpu_rt_period",
  "cpu_rt_runtime",
  "cpu_shares",
  "cpus",
  "cpuset",
  "device_cgroup_rules",
  "domainname",
  "expose",
  "gpus",
  "label_file",
  "mem_limit",
  "mem_reservation",
  "mem_swappiness",
  "memswap_limit",
  "oom_kill_disable",
  "pids_limit",
  "post_start",
  "pre_stop",
  "pull_policy",
  "runtime",
  "security_opt",
  "shm_size",
  "storage_opt",
  "userns_mode",
  "uts",
];

export const SERVICE_KEYS: Keys = {
  known: [
    ...SETTINGS,
    "build",
    "cap_add",
    "cap_drop",
    "command",
    "configs",
    "container_name",
    "credential_spec",
    "depends_on",
    "deploy",
    "devices",
    "dns",
    "dns_opt",
    "dns_search",
    "entrypoint",
    "env_file",
    "environment",
    "extends",
    "external_links",
    "extra_hosts",
    "group_add",
    "healthcheck",
    "hostname",
    "image",
    "init",
    "ipc",
    "isolation",
    "labels",
    "links",
    "logging",
    "mac_address",
    "network_mode",
    "networks",
    "oom_score_adj",
    "pid",
    "platform",
    "ports",
    "privileged",
    "profiles",
    "read_only",
    "restart",
    "scale",
    "secrets",
    "stdin_open",
    "stop_grace_period",
    "stop_signal",
    "sysctls",
    "tmpfs",
    "tty",
    "ulimits",
    "use_api_socket",
    "user",
    "volumes",
    "volumes_from",
    "working_dir",
    "x-domains",
  ],
  ignored: {
    attach: "a deployment shows no logs; fleet logs does",
    cpu_count: WINDOWS_ONLY,
    cpu_percent: WINDOWS_ONLY,
    develop: "only docker compose watch reads it",
    pull_refresh_after: "fleet looks for a newer image at every deployment",
  },
  refused: {
    models: NO_MODELS,
    pre_start:
      "make each step a service, and wait for it with depends_on and condition: service_completed_successfully",
    provider: "a service without an image cannot run on a cluster; take it out of the file",
    volume_driver: "set the driver of the volume under the top-level volumes",
  },
};

export const DEPLOY_KEYS: Keys = {
  known: [
    "endpoint_mode",
    "labels",
    "mode",
    "placement",
    "replicas",
    "resources",
    "restart_policy",
    "rollback_config",
    "update_config",
  ],
};

export const NETWORK_KEYS: Keys = {
  known: [
    "attachable",
    "driver",
    "driver_opts",
    "enable_ipv4",
    "enable_ipv6",
    "external",
    "internal",
    "ipam",
    "labels",
    "name",
  ],
};

export const VOLUME_KEYS: Keys = {
  known: ["driver", "driver_opts", "external", "labels", "name"],
  unsupported: ["x-cluster-spec"],
};

export const SECRET_KEYS: Keys = {
  known: [
    "content",
    "driver",
    "driver_opts",
    "environment",
    "external",
    "file",
    "labels",
    "name",
    "template_driver",
  ],
};

export const CONFIG_KEYS: Keys = {
  known: ["content", "environment", "external", "file", "labels", "name", "template_driver"],
};
