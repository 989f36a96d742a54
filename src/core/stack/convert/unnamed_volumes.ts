/**
 * Keeps the data in anonymous volumes across updates, as Docker Compose does and Swarm does not.
 * These volumes get names, and a label marks them as "unnamed" in the file.
 */
import { REPO_LABEL } from "../../../model/stacks/repo_names.ts";
import {
  followsCompose,
  REPLICAS_LABEL,
  UNNAMED_LABEL,
} from "../../../model/stacks/compose_labels.ts";
import { settingsOf, tmpfsParts } from "../../../model/containers/container_settings.ts";
import type { Mount } from "../../../model/containers/container_spec.ts";
import { copyIds } from "../../../model/project_files/originals.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { cleanPath } from "../../../model/data/task_data.ts";
import { keptByReplicas, type Replica } from "../../../model/data/replica_volumes.ts";
import { STACK_LABEL } from "../naming.ts";

export const mountsOf = (spec: ServiceSpec): readonly Mount[] =>
  spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];

export const pathOf = ({ Target = "" }: Mount): string => cleanPath(Target);

/**
 * Every path at which the container gets something: its mounts, a tmpfs, a secret, a config, or
 * project files that the cluster stores.
 */
export function mountedPaths(spec: ServiceSpec): string[] {
  const container = spec.TaskTemplate?.ContainerSpec;
  const tmpfs = (settingsOf(container).tmpfs ?? []).map((text) => cleanPath(tmpfsParts(text)[0]));
  return [...mountsOf(spec).map(pathOf), ...tmpfs, ...copyIds(container).keys()];
}

/** Whether the compose file gives the volume no name, although fleet may have given it one. */
const isUnnamed = ({ Type, Source, VolumeOptions }: Mount): boolean =>
  Type === "volume" && (!Source || VolumeOptions?.Labels?.[UNNAMED_LABEL] !== undefined);

/** A push to Git replaces containers while no person watches, so it keeps them under all rules. */
export const keepsAnonymousVolumes = ({ Labels }: ServiceSpec): boolean =>
  followsCompose(Labels) || Labels?.[REPO_LABEL] !== undefined;

export const hasOneReplica = ({ Mode }: ServiceSpec): boolean =>
  Mode?.Replicated !== undefined && (Mode.Replicated.Replicas ?? 1) <= 1;

/** The names that fleet has given to the service's anonymous volumes. */
export function unnamedVolumes(spec: ServiceSpec): VolumesByPath {
  return Object.fromEntries(
    mountsOf(spec).filter((mount) => isUnnamed(mount) && mount.Source)
      .map((mount) => [pathOf(mount), mount.Source!]),
  );
}

/** Like {@link unnamedVolumes}, with the volumes that other replicas keep in their place. */
export function keptVolumes(spec: ServiceSpec): VolumesByPath {
  return Object.fromEntries(
    mountsOf(spec).filter((mount) => isUnnamed(mount) && mount.Source)
      .flatMap((mount) => keyedVolumes(pathOf(mount), mount.Source!, keptByReplicas(mount))),
  );
}

/** Mounts `volumes` at their paths, except where the file mounts something by name. */
export function withVolumes(spec: ServiceSpec, volumes: VolumesByPath): ServiceSpec {
  if (Object.keys(volumes).length === 0) return spec;
  const taken = new Set(mountedPaths(spec));
  const byPath = groupedByPath(volumes);
  const added = [...byPath.keys()].filter((path) => !taken.has(path))
    .map((Target): Mount => ({ Type: "volume", Target }));
  const marks = { [UNNAMED_LABEL]: "true", [STACK_LABEL]: spec.Labels?.[STACK_LABEL] ?? "" };
  const Mounts = [...mountsOf(spec), ...added].map((mount) => {
    if (!isUnnamed(mount)) return mount;
    const { first, others } = byPath.get(pathOf(mount)) ?? {};
    if (!first && !others) return mount;
    const Source = first || mount.Source || volumeName(spec, pathOf(mount));
    const Labels = { ...marks, ...(others && { [REPLICAS_LABEL]: JSON.stringify(others) }) };
    return { ...mount, Source, VolumeOptions: { ...mount.VolumeOptions, Labels } };
  });
  const task = spec.TaskTemplate;
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Mounts } } };
}

/** A job's container ends by itself, so it has nothing to keep. */
export const runsForever = ({ Mode }: ServiceSpec): boolean =>
  Mode?.Replicated !== undefined || Mode?.Global !== undefined;

/** Names the service's anonymous volumes, and those that its image declares at `imagePaths`. */
export function withVolumeNames(
  spec: ServiceSpec,
  imagePaths: readonly string[] = [],
): ServiceSpec {
  const paths = [...mountsOf(spec).filter(isUnnamed).map(pathOf), ...imagePaths.map(cleanPath)];
  const names = Object.fromEntries(paths.map((path) => [path, volumeName(spec, path)]));
  // A volume that already has a name keeps it, and with it its data.
  return withVolumes(spec, { ...names, ...keptVolumes(spec) });
}

/**
 * The name for an anonymous volume, such as `shop_db.var.lib.mysql` for `/var/lib/mysql`. Other
 * characters are escaped, so that no two paths share a volume.
 */
export function volumeName({ Name }: ServiceSpec, path: string): string {
  const escaped = path.replace(/[^\w/]/g, (sign) => `-${sign.charCodeAt(0).toString(16)}-`);
  return `${Name}${escaped.replaceAll("/", ".")}`;
}

/**
 * Names of volumes by their paths in the container. The key `2:/data` is for the volume of another
 * replica than the first.
 */
export type VolumesByPath = Readonly<Record<string, string>>;

export const volumeKey = (replica: Replica, path: string): string =>
  String(replica) === "1" ? path : `${replica}:${path}`;

export function keyParts(key: string): { readonly replica: string; readonly path: string } {
  const [, replica = "1", path = key] = /^([^/:]+):(.*)$/s.exec(key) ?? [];
  return { replica, path };
}

/** The volumes at one path of a service's containers. */
interface VolumesAtPath {
  readonly first: string | undefined;
  /** By replica. Undefined if there are none. */
  readonly others: Readonly<Record<string, string>> | undefined;
}

export function groupedByPath(volumes: VolumesByPath): Map<string, VolumesAtPath> {
  const listed = Object.entries(volumes).map(([key, name]) => ({ ...keyParts(key), name }));
  const grouped = new Map<string, VolumesAtPath>();
  for (const [path, atPath] of Map.groupBy(listed, ({ path }) => path)) {
    const others = atPath.filter(({ replica }) => replica !== "1")
      .map(({ replica, name }) => [replica, name]).sort();
    const first = volumes[path];
    grouped.set(path, {
      first,
      others: others.length > 0 ? Object.fromEntries(others) : undefined,
    });
  }
  return grouped;
}

/** The reverse of {@link groupedByPath}, for one path. */
export const keyedVolumes = (
  path: string,
  first: string,
  others: VolumesAtPath["others"] = {},
): [key: string, name: string][] =>
  Object.entries({ 1: first, ...others }).map((
    [replica, name],
  ) => [volumeKey(replica, path), name]);
