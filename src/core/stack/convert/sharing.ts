/**
 * Converts `network_mode`, `pid`, `ipc` and `volumes_from` from a compose file to specs, and back.
 * Docker's spec has no fields for shares, so they are stored as labels.
 */
import { fileTarget } from "../../../model/project_files/originals.ts";
import { partOf } from "../../../model/project_files/packed_files.ts";
import { cleanPath } from "../../../model/data/task_data.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import {
  JOINED_BY_LABEL,
  parseSharing,
  SHARING_KEYS,
  SHARING_LABELS,
  type SharingEntry,
  type SharingKey,
  sharingOf,
  sharingText,
} from "../../../model/services/sharing.ts";
import type { ServiceEntry, StackFile, VolumeUse } from "../stack_file.ts";
import { stackService } from "../../../model/stacks/compose_labels.ts";

type Services = StackFile["services"];

/** The shares that a service asks for. */
export function sharingIn(entry: ServiceEntry, services: Services): SharingEntry[] {
  return SHARING_KEYS.flatMap((key) => {
    const values = [entry[key] || []].flat();
    return values.flatMap((text) => readSharing(key, text, services) ?? []);
  });
}

/** Undefined for a `network_mode` that only names a network, such as `host`. */
function readSharing(key: SharingKey, text: string, services: Services): SharingEntry | undefined {
  // `volumes_from: [db]` means `service:db`. In `service:ro`, the word is the name of a service.
  const lacksPrefix = key === "volumes_from" && !/^(service|container):(?!r[ow]$)/.test(text);
  const sharing = parseSharing(key, lacksPrefix ? `service:${text}` : text);
  if (sharing.kind === "mode" && key === "network_mode" && !text.includes(":")) return undefined;
  if (sharing.kind !== "container") return sharing;
  // The `container_name` of a service in the file stands for that service.
  const owner = Object.keys(services).find((name) =>
    services[name]!.container_name === sharing.name
  );
  return owner === undefined ? sharing : { ...sharing, kind: "service", name: owner };
}

/** The services that must start before this one: its dependencies and its owners. */
export function predecessorsOf(name: string, services: Services): string[] {
  const entry = services[name] ?? {};
  const owners = sharingIn(entry, services).filter(({ kind }) => kind === "service");
  return [...Object.keys(entry.depends_on ?? {}), ...owners.map((sharing) => sharing.name)];
}

/**
 * The one network that `network_mode` gives a service; undefined without that key. A member is on
 * `none`, so that it reaches no network if the label with its share is lost.
 */
export function modeNetwork({ network_mode: mode }: ServiceEntry): string | undefined {
  if (!mode) return undefined;
  if (mode === "default") return "bridge";
  return mode.includes(":") ? "none" : mode;
}

/** As with Docker, these modes publish nothing. */
export const discardsPorts = ({ network_mode: mode }: ServiceEntry): boolean =>
  mode === "host" || mode === "none";

/**
 * Returns the service `name` with its shares as labels, and with the volumes of its owners. An
 * owner also gets a label that lists its members.
 */
export function withSharing(
  stack: string,
  name: string,
  entry: ServiceEntry,
  { services }: StackFile,
): ServiceEntry {
  const joinsByOthers = joinsIn(services).get(name) ?? [];
  const entries = sharingIn(entry, services);
  // The engine lets a container join only an IPC namespace that is `shareable`.
  if (!entry.ipc && joinsByOthers.some(({ key }) => key === "ipc")) {
    entries.push({ key: "ipc", kind: "mode", name: "shareable" });
  }
  const textOf = (sharing: SharingEntry): string =>
    sharingText(
      sharing.kind === "service"
        ? { ...sharing, name: stackService(stack, sharing.name) }
        : sharing,
    );
  const converted: ServiceEntry = { ...entry };
  for (const [key, list] of Map.groupBy(entries, ({ key }) => key)) {
    converted.labels = { ...converted.labels, [SHARING_LABELS[key]]: list.map(textOf).join(",") };
  }
  if (joinsByOthers.length > 0) {
    const memberNames = joinsByOthers.map(({ member }) => stackService(stack, member));
    const members = [...new Set(memberNames)].sort().join(",");
    converted.deploy = {
      ...converted.deploy,
      labels: { ...converted.deploy?.labels, [JOINED_BY_LABEL]: members },
    };
  }
  if (entry.volumes_from) converted.volumes = allVolumes(entry, services, new Map());
  if (discardsPorts(entry)) converted.ports = [];
  return converted;
}

/** For each owner, its members and the key with which each of them joins it. */
type Joins = ReadonlyMap<string, readonly { member: string; key: SharingKey }[]>;
/** A cache, so that each file is searched once. An entry is freed together with its file. */
const JOINS = new WeakMap<Services, Joins>();

/** Finds the members of all owners in a file. */
function joinsIn(services: Services): Joins {
  if (!JOINS.has(services)) {
    const joins = Object.entries(services).flatMap(([member, entry]) =>
      sharingIn(entry, services).filter(({ kind }) => kind === "service")
        .map((sharing) => ({ ...sharing, member }))
    );
    JOINS.set(services, Map.groupBy(joins, ({ name }) => name));
  }
  return JOINS.get(services)!;
}

/**
 * A service's volumes, followed by the named volumes and folders of its owners. The engine would
 * add these by itself, but moves, backups and rights must know every user of the data.
 */
function allVolumes(
  entry: ServiceEntry,
  services: Services,
  cache: Map<ServiceEntry, VolumeUse[]>,
): VolumeUse[] {
  if (cache.has(entry)) return cache.get(entry)!;
  const volumes = [...entry.volumes ?? []];
  // The list is cached before it is complete, so that a cycle of `volumes_from` ends.
  cache.set(entry, volumes);
  const takenPaths = ownMountPaths(entry);
  // If two owners have the same target, the later one wins.
  for (const { key, kind, name, access } of sharingIn(entry, services).reverse()) {
    if (key !== "volumes_from" || kind !== "service") continue;
    for (const use of allVolumes(services[name] ?? {}, services, cache)) {
      const path = cleanPath(use.target ?? "");
      if (use.source && !takenPaths.has(path)) {
        volumes.push(access === "ro" ? { ...use, read_only: true } : use);
      }
      takenPaths.add(path);
    }
  }
  return volumes;
}

/** The paths in the container at which the service mounts something itself. */
function ownMountPaths(entry: ServiceEntry): Set<string> {
  return new Set([
    ...(entry.volumes ?? []).map(({ target = "" }) => cleanPath(target)),
    ...(entry.tmpfs ?? []).map((text) => cleanPath(text.split(":")[0]!)),
    ...(entry.secrets ?? []).map(({ source, target = source }) => secretPath(target)),
    ...(entry.configs ?? []).map(({ source, target = source }) => fileTarget("config", target)),
  ]);
}

/** Where a secret appears. Some secrets carry a folder of the project, and appear at its path. */
const secretPath = (target: string): string =>
  partOf(target)?.target ?? fileTarget("secret", target);

/** Turns the labels of an exported service into keys again. */
export function withSharingKeys(
  entry: ServiceEntry,
  spec: ServiceSpec,
  shortName: (name: string) => string,
): ServiceEntry {
  const { labels: givenLabels, ...rest } = entry;
  const labels = { ...givenLabels };
  const exported: ServiceEntry = rest;
  for (const sharing of sharingOf(spec.TaskTemplate?.ContainerSpec)) {
    const { key, kind, name } = sharing;
    const text = sharingText(kind === "service" ? { ...sharing, name: shortName(name) } : sharing);
    if (key === "volumes_from") {
      exported[key] = [...exported[key] ?? [], text.replace(/^service:/, "")];
    } else exported[key] = text;
    delete labels[SHARING_LABELS[key]];
  }
  const mode = soleEngineNetwork(spec);
  if (mode) exported.network_mode ??= mode;
  if (exported.network_mode) delete exported.networks;
  return Object.keys(labels).length > 0 ? { ...exported, labels } : exported;
}

/** The service's only network, if it is one of the engine's and `network_mode` can express it. */
export function soleEngineNetwork({ TaskTemplate, EndpointSpec }: ServiceSpec): string | undefined {
  const [first, second] = TaskTemplate?.Networks ?? [];
  if (second || first?.Aliases?.length || first?.DriverOpts) return undefined;
  const network = first?.Target ?? "";
  // With `host` and `none`, a file's ports would be discarded.
  const modes = EndpointSpec?.Ports?.length ? ["bridge"] : ["bridge", "host", "none"];
  return modes.includes(network) ? network : undefined;
}
