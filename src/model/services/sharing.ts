/**
 * Compose's `network_mode`, `pid`, `ipc` and `volumes_from`. Docker's service spec has no fields
 * for them, so they are labels.
 */
import type { ContainerSpec } from "../containers/container_spec.ts";
import type { ServiceSpec, TaskSpec } from "./service_spec.ts";
import { badField } from "../field_error.ts";

/** Container labels, by their key in a compose file. Services have their full names in them. */
export const SHARING_LABELS = {
  network_mode: "io.fleet.network-mode",
  pid: "io.fleet.pid",
  ipc: "io.fleet.ipc",
  volumes_from: "io.fleet.volumes-from",
} as const;
export type SharingKey = keyof typeof SHARING_LABELS;
export const SHARING_KEYS = Object.keys(SHARING_LABELS) as readonly SharingKey[];

/**
 * Service label of an owner: the services that may join it, with commas. So only a person who may
 * change the owner can add a member.
 */
export const JOINED_BY_LABEL = "io.fleet.joined-by";

/** The values of each label that name no owner. */
const MODES: Readonly<Record<SharingKey, readonly string[]>> = {
  network_mode: [],
  pid: ["host"],
  ipc: ["host", "shareable", "private", "none"],
  volumes_from: [],
};
const OWNER = /^(service|container):([a-zA-Z0-9][\w.-]*)(?::(ro|rw))?$/;
/** The most services that share with each other, directly or indirectly. */
export const MAX_SHARING = 100;

/** One entry of a sharing label, such as `service:shop_db:ro` or `host`. */
export interface SharingEntry {
  readonly key: SharingKey;
  /** A `container` is one that fleet does not manage. */
  readonly kind: "service" | "container" | "mode";
  /** The owner, or a mode such as `host`. */
  readonly name: string;
  /** `ro` or `rw`, for volumes. */
  readonly access?: string;
}

/**
 * Parses one entry. Text that names no owner gets the kind `mode`, even if it is no valid mode;
 * {@link checkSharing} refuses it then.
 */
export function parseSharing(key: SharingKey, text: string): SharingEntry {
  const [, kind, name, access] = OWNER.exec(text) ?? [];
  if (!name || (access && key !== "volumes_from")) return { key, kind: "mode", name: text };
  return { key, kind: kind as SharingEntry["kind"], name, ...(access ? { access } : {}) };
}

export const sharingText = ({ kind, name, access }: SharingEntry): string =>
  kind === "mode" ? name : `${kind}:${name}${access ? `:${access}` : ""}`;

export function sharingOf(container: ContainerSpec | undefined): SharingEntry[] {
  const entries: SharingEntry[] = [];
  for (const key of SHARING_KEYS) {
    const value = container?.Labels?.[SHARING_LABELS[key]];
    if (value === undefined) continue;
    const texts = key === "volumes_from" ? value.split(",") : [value];
    for (const text of texts) entries.push(parseSharing(key, text));
  }
  return entries;
}

/** The names of the services that a task joins. */
export function ownerNames(spec: TaskSpec | undefined): string[] {
  const entries = sharingOf(spec?.ContainerSpec).filter(({ kind }) => kind === "service");
  return [...new Set(entries.map(({ name }) => name))];
}

/** The names of the services that may join this one. */
export const memberNames = ({ Labels }: ServiceSpec): string[] =>
  Labels?.[JOINED_BY_LABEL]?.split(",", MAX_SHARING) ?? [];

/**
 * Whether a task joins a namespace of `owner`, which must then run. An owner's volumes outlast its
 * program, and its namespaces do not.
 */
export const sharesNamespace = (spec: TaskSpec, owner: string): boolean =>
  sharingOf(spec.ContainerSpec).some(({ key, kind, name }) =>
    key !== "volumes_from" && kind === "service" && name === owner
  );

/** The settings that reach the host or one of its own containers, such as `pid: host`. */
export const hostSharing = (container: ContainerSpec): string[] =>
  sharingOf(container)
    .filter(({ kind, name }) => kind === "container" || (kind === "mode" && name === "host"))
    .map((sharing) => `${sharing.key}: ${sharingText(sharing)}`);

/** Refuses what the engine would refuse on the node. @throws FleetError invalid */
export function checkSharing(spec: ServiceSpec): void {
  for (const [i, { key, kind, name }] of sharingOf(spec.TaskTemplate?.ContainerSpec).entries()) {
    if (i >= MAX_SHARING) badField(key, `at most ${MAX_SHARING} entries`);
    if (kind === "mode" && !MODES[key].includes(name)) {
      const forms = [...MODES[key], "service:NAME"].join(", ");
      badField(key, `${forms} or container:NAME, not "${name}"`);
    }
    if (kind === "service" && name === spec.Name) badField(key, "a service cannot join itself");
    if (key !== "network_mode") continue;
    const settings = ownNetworkSettings(spec);
    if (settings.length > 0) {
      badField(key, `the network belongs to ${name}: set ${settings.join(" and ")} there`);
    }
  }
}

/** The service's settings that need a network namespace of its own, by their compose keys. */
function ownNetworkSettings({ TaskTemplate, EndpointSpec }: ServiceSpec): string[] {
  const container = TaskTemplate?.ContainerSpec ?? {};
  const settings = {
    ports: EndpointSpec?.Ports,
    hostname: container.Hostname,
    dns: container.DNSConfig?.Nameservers,
    extra_hosts: container.Hosts,
  };
  return Object.entries(settings).filter(([, value]) => value?.length).map(([key]) => key);
}
