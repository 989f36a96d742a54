/**
 * Prints a loaded stack as the YAML of a compose file, as `config` shows it. Reading that text
 * gives the same stack again.
 */
import { Document, visit } from "yaml";
import { formatDuration } from "../../../base/duration.ts";
import { escaped, printable } from "../../../base/printable.ts";
import type { Deploy, EnvFile, Healthcheck, Port, ServiceEntry, StackFile } from "../stack_file.ts";
import { scalarValue } from "../yaml/yaml_scalar.ts";
import { defined, mapValues } from "../../../base/records.ts";
import { MIN_RANGE, runsOf, spanText } from "../../../model/ports/port_ranges.ts";

/**
 * Serializes the merged files as one compose file that Docker's client can also read. Declared
 * objects are sorted by name, and so are the keys within each service. Dollar signs are doubled, so
 * that they are not read as variables. Pass `interpolated: false` if the variables in `file` have
 * not been substituted; dollar signs then stay as they are.
 */
export function configText(
  file: StackFile,
  { interpolated = true }: { readonly interpolated?: boolean } = {},
): string {
  return yamlText(configDocument(file, interpolated));
}

/** The value that {@link configText} writes. */
export function configDocument(file: StackFile, interpolated = true): Record<string, unknown> {
  const texts = {
    name: file.name,
    services: sortedByKey(file.services, serviceDocument),
    networks: sortedByKey(file.networks),
    volumes: sortedByKey(file.volumes),
    secrets: sortedByKey(file.secrets),
    configs: sortedByKey(file.configs),
  };
  return withoutEmpty({
    version: file.version,
    ...(interpolated ? withoutVariables(texts) as typeof texts : texts),
    ...file.extensions,
  });
}

/** YAML that Docker's parser reads as the same value. */
export function yamlText(document: unknown, indent: number = 2): string {
  const yaml = new Document(document, {
    aliasDuplicateObjects: false,
    schema: "yaml-1.1",
  });
  // Quote strings such as 0o755, which Docker's parser reads as numbers although YAML 1.1 does not.
  visit(yaml, {
    Scalar(_key, node) {
      if (typeof node.value !== "string" || scalarValue(node.value) === node.value) return;
      node.type = "QUOTE_DOUBLE";
    },
  });
  const write = () => yaml.toString({ lineWidth: 0, indent });
  const text = write();
  if (printable(text) === text) return text;
  // Write control characters as escapes, so that they cannot act on a terminal. YAML allows escapes
  // only in quoted strings.
  visit(yaml, {
    Scalar(_key, node) {
      if (typeof node.value !== "string" || escaped(node.value) === node.value) return;
      node.type = "QUOTE_DOUBLE";
    },
  });
  return escaped(write());
}

/**
 * Escapes the dollar signs in all values, so that interpolation restores the original values. Keys
 * are never interpolated and need no escaping.
 */
export function withoutVariables(value: unknown): unknown {
  if (typeof value === "string") return value.replaceAll("$", "$$$$");
  if (Array.isArray(value)) return value.map(withoutVariables);
  if (typeof value !== "object" || value === null) return value;
  return mapValues(value as Record<string, unknown>, withoutVariables);
}

function withoutEmpty(document: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(document).filter(([, value]) =>
      value !== undefined && (typeof value !== "object" || Object.keys(value ?? {}).length > 0)
    ),
  );
}

/** The entries in the order of their keys, each converted by `document`. */
function sortedByKey<T>(
  entries: Readonly<Record<string, T>>,
  document: (entry: T) => unknown = (entry) => entry,
): Record<string, unknown> {
  return Object.fromEntries(
    Object.keys(entries).sort().map((key) => [key, document(entries[key]!)]),
  );
}

/** A copy of `part` in which each key that has a function in `writers` is converted by it. */
function withWriters<T extends object>(
  part: T,
  writers: { readonly [K in keyof T]?: (value: NonNullable<T[K]>) => unknown },
): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(part).map(([key, value]) => {
      const write = writers[key as keyof T];
      return [key, write && value !== undefined ? write(value) : value];
    }),
  );
}

function serviceDocument(entry: ServiceEntry): unknown {
  return sortedByKey(withWriters(entry, {
    depends_on: dependsDocument,
    deploy: deployDocument,
    env_file: (files) => files.map(envFileDocument),
    healthcheck: healthDocument,
    networks: (uses) => sortedByKey(uses, (use) => Object.keys(use).length > 0 ? use : null),
    ports: portsDocument,
    stop_grace_period: formatDuration,
    ulimits: (limits) =>
      sortedByKey(limits, ({ soft, hard }) => soft === hard ? soft : { soft, hard }),
  }));
}

/**
 * Writes a port, or a range of `count` ports from it. An address or a range needs the short form,
 * because Docker's client accepts an address only there.
 */
function portDocument(port: Port, count = 1): unknown {
  const { host_ip: host, published, target, protocol, mode, name } = port;
  if ((!host && count === 1) || mode !== "ingress" || name !== undefined) return port;
  const inside = `${spanText(target, count)}/${protocol}`;
  const outside = published === undefined ? "" : spanText(published, count);
  if (!host) return outside ? `${outside}:${inside}` : inside;
  const address = host.includes(":") ? `[${host}]` : host;
  return `${address}:${outside}:${inside}`;
}

/** Writes a range as one entry, where the short syntax can express it. */
function portsDocument(ports: readonly Port[]): unknown[] {
  // A run is a series of consecutive targets that agree in all else, and in the distance to their
  // published ports.
  const allRuns = runsOf(ports, ({ host_ip, published, target, protocol, mode, name }) => ({
    kind: `${host_ip} ${published && published - target} ${protocol} ${mode} ${name}`,
    first: target,
    count: 1,
  }));
  const runs = allRuns.filter(({ items, count }) => count >= MIN_RANGE && canBeRange(items[0]!));
  const joined = new Set(runs.flatMap(({ items }) => items));
  return [
    ...ports.filter((port) => !joined.has(port)).map((port) => portDocument(port)),
    ...runs.map(({ items, count }) => portDocument(items[0]!, count)),
  ];
}

function canBeRange(port: Port): boolean {
  return port.mode === "ingress" && port.name === undefined && port.published !== 0;
}

function envFileDocument({ path, required, raw }: EnvFile): unknown {
  if (required && !raw) return path;
  return { path, required, ...(raw ? { format: "raw" } : {}) };
}

function dependsDocument(depends: NonNullable<ServiceEntry["depends_on"]>): unknown {
  const fitsList = Object.values(depends).every((dependency) =>
    dependency.condition === "service_started" && dependency.required && !dependency.restart
  );
  return fitsList ? Object.keys(depends) : sortedByKey(depends);
}

/**
 * Omits `test` from a disabled health check. Merging files can produce both `test` and `disable`,
 * but a single file must not have both.
 */
function healthDocument(healthcheck: Healthcheck): unknown {
  const { test: _, ...rest } = healthcheck;
  return withDurations(healthcheck.disable ? rest : healthcheck);
}

function deployDocument(deploy: Deploy): unknown {
  // Drop `replicas` from global services, where it is invalid. It can be left over from merging
  // compose files: one file sets `replicas`, and a later one makes the service global.
  const { replicas: _, ...rest } = deploy;
  return withWriters(deploy.mode === "global" || deploy.mode === "global-job" ? rest : deploy, {
    placement: (placement) =>
      withWriters(placement, { preferences: (list) => list.map((spread) => ({ spread })) }),
    resources: resourcesDocument,
    restart_policy: withDurations,
    rollback_config: withDurations,
    update_config: withDurations,
  });
}

function resourcesDocument({ limits, reservations }: NonNullable<Deploy["resources"]>): unknown {
  const generic = reservations?.generic_resources?.map((resource) => ({
    discrete_resource_spec: resource,
  }));
  const others = defined({ devices: reservations?.devices, generic_resources: generic });
  return defined({
    limits: limits && amounts(limits),
    reservations: reservations && { ...amounts(reservations), ...others },
  });
}

function amounts(
  resources: { cpus?: number; memory?: number; pids?: number },
): Record<string, unknown> {
  return {
    ...(resources.cpus === undefined ? {} : { cpus: String(resources.cpus / 1e9) }),
    ...(resources.memory === undefined ? {} : { memory: String(resources.memory) }),
    ...(resources.pids === undefined ? {} : { pids: resources.pids }),
  };
}

const DURATIONS = new Set([
  "delay",
  "interval",
  "monitor",
  "start_interval",
  "start_period",
  "timeout",
  "window",
]);

function withDurations(part: object): Record<string, unknown> {
  return mapValues(
    { ...part },
    (value, key) => DURATIONS.has(key) ? formatDuration(value as number) : value,
  );
}
