/**
 * Merges several compose files, or a service with the one that it extends, as `docker stack deploy`
 * does. `base` is always the earlier value and `over` the later one.
 */
import type {
  Build,
  Deploy,
  FileUse,
  Port,
  ServiceEntry,
  StackFile,
  VolumeUse,
} from "../stack_file.ts";
import { compareText } from "../../../base/compare_text.ts";
import { defined } from "../../../base/records.ts";

/** Merges the files in order, with Docker's rules: later files take precedence. */
export function mergeFiles(files: readonly StackFile[]): StackFile {
  return files.reduce((base, over) => ({
    ...defined({ version: over.version ?? base.version, name: over.name ?? base.name }),
    services: mergeMaps(base.services, over.services, mergeAcrossFiles),
    // A later network, volume, secret or config replaces the earlier one as a whole.
    networks: { ...base.networks, ...over.networks },
    volumes: { ...base.volumes, ...over.volumes },
    secrets: { ...base.secrets, ...over.secrets },
    configs: { ...base.configs, ...over.configs },
    extensions: { ...base.extensions, ...over.extensions },
  }));
}

/** For some keys, how the values of two files are merged. Otherwise the later value wins. */
type MergeRules<T> = {
  readonly [K in keyof T]?: (base: NonNullable<T[K]>, over: NonNullable<T[K]>) => T[K];
};

const mergeDeploy = byRules<Deploy>({
  labels: spread,
  placement: byRules<NonNullable<Deploy["placement"]>>({
    constraints: append,
    preferences: append,
  }),
  resources: byRules<NonNullable<Deploy["resources"]>>({ limits: spread, reservations: spread }),
  restart_policy: spread,
  rollback_config: spread,
  update_config: spread,
});

export const mergeServices = byRules<ServiceEntry>({
  annotations: spread,
  blkio_config: spread,
  build: mergeBuilds,
  cap_add: append,
  cap_drop: append,
  configs: byKey((use: FileUse) => use.source),
  depends_on: spread,
  deploy: mergeDeploy,
  device_cgroup_rules: union,
  devices: byKey((device: string) => device.startsWith("/") ? device.split(":")[1]! : device),
  dns: append,
  dns_opt: append,
  dns_search: append,
  env_file: append,
  environment: spread,
  external_links: append,
  expose: union,
  extra_hosts: append,
  gpus: append,
  group_add: append,
  healthcheck: spread,
  label_file: append,
  labels: spread,
  links: append,
  logging: mergeLogging,
  networks: (base, over) => mergeMaps(base, over, spread),
  // A published port maps to only one target, so the published port is the merge key. For entries
  // without a published port, the target is the key.
  ports: mergePorts,
  post_start: append,
  pre_start: append,
  pre_stop: append,
  secrets: byKey((use: FileUse) => use.source),
  security_opt: append,
  storage_opt: spread,
  sysctls: spread,
  tmpfs: byKey((text: string) => text.split(":", 1)[0] ?? ""),
  ulimits: spread,
  volumes: byKey((use: VolumeUse) => use.target ?? ""),
  volumes_from: byKey((text: string) => text.replace(/:r[ow]$/, "")),
});

/**
 * Merges the definitions of one service from two files. If the `base` definition has mounts, the
 * merged mounts are sorted by target, as Docker's client does.
 */
function mergeAcrossFiles(base: ServiceEntry, over: ServiceEntry): ServiceEntry {
  const merged = mergeServices(base, over);
  if (!base.volumes?.length) return merged;
  const byTarget = (a: VolumeUse, b: VolumeUse) => compareText(a.target ?? "", b.target ?? "");
  return { ...merged, volumes: (merged.volumes ?? []).toSorted(byTarget) };
}

/** Returns a function that merges two objects key by key, each key by its rule. */
function byRules<T extends object>(rules: MergeRules<T>): (base: T, over: T) => T {
  return (base, over) => {
    const merged = { ...base };
    for (const [name, value] of Object.entries(over)) {
      const key = name as keyof T;
      const before = merged[key];
      const rule = rules[key];
      merged[key] = before === undefined || rule === undefined ? value : rule(before!, value);
    }
    return merged;
  };
}

function mergeBuilds({ dockerfile, dockerfile_inline, ...base }: Build, over: Build): Build {
  // A build has either `dockerfile` or `dockerfile_inline`. If the later file has one of them,
  // neither is taken from the earlier file.
  const hasOwnDockerfile = over.dockerfile !== undefined || over.dockerfile_inline !== undefined;
  return {
    ...(hasOwnDockerfile ? {} : defined({ dockerfile, dockerfile_inline })),
    ...base,
    ...over,
    context: over.context || base.context,
    ...(base.args && over.args ? { args: spread(base.args, over.args) } : {}),
  };
}

type Logging = NonNullable<ServiceEntry["logging"]>;

/** Options belong to their driver, so another driver inherits none. */
function mergeLogging(base: Logging, over: Logging): Logging {
  const changesDriver = over.driver !== undefined && base.driver !== undefined &&
    base.driver !== over.driver;
  if (changesDriver) return over;
  return { ...base, ...over, options: { ...base.options, ...over.options } };
}

/** The later file's entries for a port replace all earlier ones, whichever addresses they have. */
function mergePorts(base: Port[], over: Port[]): Port[] {
  const keyOf = ({ published, target, protocol }: Port): string =>
    `${published ?? `target ${target}`}/${protocol}`;
  const merged = new Map([...Map.groupBy(base, keyOf), ...Map.groupBy(over, keyOf)]);
  // Merging into an empty list keeps the last entry for each address.
  const mergeByAddress = byKey((port: Port) => port.host_ip ?? "");
  return [...merged.values()].flatMap((samePort) => mergeByAddress([], samePort));
}

function append<T>(base: readonly T[], over: readonly T[]): T[] {
  return [...base, ...over];
}

function union(base: readonly string[], over: readonly string[]): string[] {
  return [...new Set([...base, ...over])];
}

function spread<T extends object>(base: T, over: T): T {
  return { ...base, ...over };
}

/**
 * Returns a function that merges two lists by key. A later entry replaces the earlier entry with
 * the same key in place; entries with new keys are appended.
 */
function byKey<T>(keyOf: (item: T) => string): (base: T[], over: T[]) => T[] {
  return (base, over) => {
    const merged = new Map(base.map((item) => [keyOf(item), item]));
    for (const item of over) merged.set(keyOf(item), item);
    return [...merged.values()];
  };
}

export function mergeMaps<T>(
  base: Readonly<Record<string, T>>,
  over: Readonly<Record<string, T>>,
  merge: (base: T, over: T) => T,
): Record<string, T> {
  const merged: Record<string, T> = { ...base };
  for (const [key, value] of Object.entries(over)) {
    const before = merged[key];
    merged[key] = before === undefined ? value : merge(before, value);
  }
  return merged;
}
