/**
 * Reads one service of a compose file into its long form, in which each value has a single
 * spelling.
 */
import { deviceText, parseDevice } from "../../../model/access/host_access.ts";
import { isCdiName } from "../../../model/nodes/equipment.ts";
import { CONDITIONS } from "../../../model/services/dependencies.ts";
import { messageOf } from "../../../base/errors.ts";
import type { Cursor } from "../yaml/cursor.ts";
import {
  count,
  duration,
  flag,
  NO_MODELS,
  type Readers,
  readFields,
  stringOrList,
  strings,
  text,
} from "../yaml/keys.ts";
import { absolutePath, type BaseFolders } from "../paths.ts";
import { readBuild } from "./read_build.ts";
import { readDeploy } from "./read_deploy.ts";
import { readPorts } from "./read_ports.ts";
import { settingReaders, type WrittenSettings } from "./read_settings.ts";
import { readUlimits } from "./read_ulimits.ts";
import { readCommand, readHosts, readPairs, readTexts } from "./read_texts.ts";
import { readVolumes } from "./read_volumes.ts";
import type { Dependency, EnvFile, FileUse, Healthcheck, ServiceEntry } from "../stack_file.ts";
import { readLinks, readNetworks, readOption } from "./read_networks.ts";
import type { Rules } from "../rules.ts";

/** `scale` is short for `deploy.replicas`. The loader reads `extends`. */
type WrittenService = ServiceEntry & WrittenSettings & { scale?: number; extends?: never };

export const serviceReaders = (
  places: BaseFolders,
  rules: Rules = "swarm",
): Readers<WrittenService> => ({
  ...settingReaders(places, rules),
  attach: flag,
  build: (at) => readBuild(at, places),
  cap_add: strings,
  cap_drop: strings,
  command: (at) => readCommand(at, rules),
  configs: (at) => at.items().map(readFileUse),
  container_name: text,
  credential_spec: readCredentialSpec,
  depends_on: readDependencies,
  deploy: readDeploy,
  devices: (at) => at.items().map(readDevice),
  dns: stringOrList,
  dns_opt: strings,
  dns_search: stringOrList,
  entrypoint: (at) => readCommand(at, rules),
  env_file: (at) => (at.isList ? at.items() : [at]).map((item) => readEnvFile(item, places)),
  environment: (at) => Object.fromEntries(readPairs(at)),
  extends: () => undefined,
  external_links: readLinks,
  extra_hosts: readHosts,
  group_add: strings,
  healthcheck: readHealthcheck,
  hostname: text,
  image: text,
  init: flag,
  ipc: text,
  isolation: text,
  labels: readTexts,
  links: readLinks,
  logging: (at) => readFields(at, { driver: text, options: readTexts }),
  mac_address: (at) => readOption("mac_address", at),
  network_mode: text,
  networks: readNetworks,
  oom_score_adj: (at) => at.integer(-1000),
  pid: text,
  ports: readPorts,
  privileged: flag,
  profiles: strings,
  read_only: flag,
  restart: readRestart,
  scale: count,
  secrets: (at) => at.items().map(readFileUse),
  stdin_open: flag,
  stop_grace_period: duration,
  stop_signal: text,
  sysctls: readTexts,
  tmpfs: stringOrList,
  tty: flag,
  ulimits: readUlimits,
  use_api_socket: flag,
  user: text,
  volumes: (at) => readVolumes(at, places),
  volumes_from: strings,
  working_dir: text,
  "x-domains": stringOrList,
});

const WINDOWS_ONLY = "engines apply it only on Windows; set cpus";

/** The keys of Compose that fleet ignores or refuses, each with the reason that the user sees. */
export const OTHER_SERVICE_KEYS = {
  ignored: {
    cpu_count: WINDOWS_ONLY,
    cpu_percent: WINDOWS_ONLY,
    develop: "only docker compose watch reads it",
    pull_refresh_after: "fleet looks for a newer image at every deployment",
  },
  refused: {
    models: NO_MODELS,
    provider: 'only the command line runs providers: deploy the project with "fleet up"',
    volume_driver: "set the driver of the volume under the top-level volumes",
  },
};

/** Reads one service into its long form, without `extends`. @throws FleetError invalid */
export function readService(at: Cursor, places: BaseFolders, rules: Rules): ServiceEntry {
  const { scale, ...fields } = readFields(at, serviceReaders(places, rules), OTHER_SERVICE_KEYS);
  const entry: ServiceEntry = Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [key === "cgroupns_mode" ? "cgroup" : key, value]),
  );
  if (scale !== undefined) entry.deploy = { replicas: scale, ...entry.deploy };
  // As in Compose, `platform` sets the platform for which an image is built.
  if (entry.platform && entry.build) entry.build.platforms ??= [entry.platform];
  return entry;
}

function readEnvFile(at: Cursor, places: BaseFolders): EnvFile {
  const readPath = (value: Cursor) => absolutePath(value.text(), places);
  if (!at.isMap) return { path: readPath(at), required: true };
  const { format, path, required = true } = readFields(at, {
    format: (value) => value.word("raw"),
    path: readPath,
    required: flag,
  });
  return { path: path || at.fail("needs a path"), required, ...(format ? { raw: true } : {}) };
}

/**
 * Reads a device, given either as a string in the syntax of `docker run --device` or as a mapping.
 */
function readDevice(at: Cursor): string {
  let device: string;
  if (at.isMap) {
    const parts = readFields(at, { permissions: text, source: text, target: text });
    const { source = "", target = source, permissions = "rwm" } = parts;
    if (isCdiName(source)) return source;
    device = [source, target, permissions].join(":");
  } else device = at.text();
  if (isCdiName(device)) return device;
  if (device.includes(",")) at.fail(`device "${device}": it must not contain a comma`);
  try {
    return deviceText(parseDevice(device));
  } catch (error) {
    return at.fail(messageOf(error));
  }
}

function readRestart(at: Cursor): string {
  const text = restartText(at);
  if (!/^(no|always|unless-stopped|on-failure(:\d+)?)$/.test(text)) {
    at.fail(`"${text}" is not one of no, always, unless-stopped, on-failure, on-failure:ATTEMPTS`);
  }
  return text;
}

/** YAML tools often rewrite an unquoted `no` as `false`. */
function restartText(at: Cursor): string {
  if (typeof at.value !== "boolean") return at.text();
  return at.value ? "yes" : "no";
}

/** Reads an item of a service's `secrets` or `configs`. */
function readFileUse(at: Cursor): FileUse {
  if (!at.isMap) return { source: at.text() };
  const id = (value: Cursor) =>
    /^\d{1,10}$/.test(value.text())
      ? value.text()
      : value.fail("must be a number: names of users differ from image to image");
  const mode = (value: Cursor) => value.mode();
  const use = {
    source: "",
    ...readFields(at, { gid: id, mode, source: text, target: text, uid: id }),
  };
  if (use.source === "") at.fail("needs a source: the name under the top level");
  return use;
}

function readDependencies(at: Cursor): Record<string, Dependency> {
  const dependencies: Record<string, Dependency> = {};
  const plain = (): Dependency => ({ condition: "service_started", required: true });
  if (at.isList) {
    for (const name of at.strings()) dependencies[name] = plain();
    return dependencies;
  }
  for (const [name, options] of at.entries()) {
    const given = readFields<Dependency>(options, {
      condition: (value) => value.word(...CONDITIONS),
      required: flag,
      restart: (value) => value.boolean() || undefined,
    });
    dependencies[name] = { ...plain(), ...given };
  }
  return dependencies;
}

function readHealthcheck(at: Cursor): Healthcheck {
  const check = readFields<Healthcheck>(at, {
    disable: flag,
    interval: duration,
    retries: count,
    start_interval: duration,
    start_period: duration,
    test(value) {
      const test = value.isList ? value.strings() : ["CMD-SHELL", value.text()];
      if (test.length === 0 || ["NONE", "CMD", "CMD-SHELL"].includes(test[0]!)) return test;
      return value.fail(`a list must begin with NONE, CMD or CMD-SHELL, not ${test[0]}`);
    },
    timeout: duration,
  });
  if (check.disable && check.test !== undefined && check.test[0] !== "NONE") {
    at.fail("disable: true and test exclude each other: leave one of them out");
  }
  return check;
}

function readCredentialSpec(at: Cursor): NonNullable<ServiceEntry["credential_spec"]> {
  const spec = readFields(at, { config: text, file: text, registry: text });
  if (Object.keys(spec).length !== 1) at.fail("needs exactly one of config, file, registry");
  return spec;
}
