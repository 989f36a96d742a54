/**
 * Gives anonymous volumes lasting names, so that they outlive a task as under Docker Compose. This
 * includes the volumes that an image declares.
 */
import { isSameJson } from "@/src/base/same_json.ts";
import { mapValues } from "@/src/base/records.ts";
import {
  getsNewContainers,
  type ObservedStack,
  type ServicePlan,
  withSpec,
} from "@/src/core/stack/plan/plan.ts";
import {
  hasOneReplica,
  keepsAnonymousVolumes,
  keptVolumes,
  keyParts,
  mountsOf,
  pathOf,
  runsForever,
  unnamedVolumes,
  volumeName,
  type VolumesByPath,
  withVolumeNames,
  withVolumes,
} from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { StackData } from "../../records/model/stack.ts";
import { listedVolumes } from "../../records/core/data_entries.ts";

/** A request to replace anonymous volumes with new, empty ones. */
export interface Renewal {
  /** The services that get them. An empty list means all services. */
  readonly services: readonly string[];
  /** The suffix that makes the new volumes' names differ from the old ones. */
  readonly mark: string;
}

/** What decides on the names of a service's anonymous volumes. */
export interface VolumeNaming {
  /** The stack as it is in the cluster, before the deployment. */
  readonly observed: ObservedStack;
  /** The stack's record of the volume or folder behind each of its mounts. */
  readonly data: readonly StackData[];
  /** The paths at which each service's image declares volumes. Missing if the image is unread. */
  readonly imagePaths: ReadonlyMap<string, readonly string[]>;
  /** By service, the anonymous volumes of its containers that have no lasting name yet. */
  readonly inUse: ReadonlyMap<string, VolumesByPath>;
  readonly renewal?: Renewal | undefined;
}

/** Gives the anonymous volumes of a service their earlier names, or new ones. */
export function withNamedVolumes(service: ServicePlan, options: VolumeNaming): ServiceSpec {
  const { name, spec } = service;
  if (!runsForever(spec)) return spec;
  const kept = withEarlierVolumes(service, options);
  const imagePaths = options.imagePaths.get(name);
  const named = getsNames(service) ? withVolumeNames(kept, imagePaths) : kept;
  return maybeRenewed(name, named, options.renewal);
}

/**
 * A service with several containers gets new names only together with new containers, so that no
 * deployment restarts it just for them. Until then, `keep_volumes.leader.ts` looks after it.
 */
function getsNames(service: ServicePlan): boolean {
  if (!keepsAnonymousVolumes(service.spec)) return false;
  return hasOneReplica(service.spec) || getsNewContainers(service);
}

/**
 * The loose volumes of a service's container. With `volumes_from`, they are those of other services.
 * @param loose by service, the loose volumes that the nodes have named
 */
export function looseVolumesOf(
  { name, spec }: ServicePlan,
  loose: ReadonlyMap<string, VolumesByPath>,
): VolumesByPath {
  const names = [...loose.values()].flatMap((volumes) => Object.values(volumes));
  const borrowed = Object.entries(unnamedVolumes(spec))
    .filter(([, volume]) => names.includes(volume));
  return loose.get(name) ?? Object.fromEntries(borrowed);
}

/**
 * Takes back the names of a container's `loose` volumes if they are the only reason to replace it.
 * `keep_volumes.leader.ts` stores these names without a restart.
 */
export function withoutMereNames(
  service: ServicePlan,
  loose: VolumesByPath,
  observed: ObservedStack,
): ServicePlan {
  const running = service.current?.Spec;
  if (!running || !keepsAnonymousVolumes(running) || Object.keys(loose).length === 0) {
    return service;
  }
  const kept = withVolumes(running, { ...keptVolumes(running), ...loose });
  const byPath = (spec: ServiceSpec) => Object.groupBy(mountsOf(spec), pathOf);
  if (!isSameJson({ ...byPath(kept) }, { ...byPath(service.spec) })) return service;
  const task = service.spec.TaskTemplate;
  const ContainerSpec = { ...task?.ContainerSpec, Mounts: mountsOf(running) };
  const spec = { ...service.spec, TaskTemplate: { ...task, ContainerSpec } };
  const spared = withSpec(service, spec, observed);
  return getsNewContainers(spared) ? service : spared;
}

/**
 * Gives each anonymous volume the name that it has had before. If the running service and the
 * stack's record differ at a path, the running service wins.
 */
function withEarlierVolumes({ name, spec }: ServicePlan, options: VolumeNaming): ServiceSpec {
  const imagePaths = options.imagePaths.get(name);
  // An image that no longer has a volume at a path must not have its files hidden there.
  const isStillVolume = (path: string): boolean =>
    !imagePaths || imagePaths.map(cleanPath).includes(path) ||
    mountsOf(spec).some((mount) => pathOf(mount) === path);
  const listed = Object.entries(listedVolumes(options.data, name))
    .filter(([key]) => isStillVolume(keyParts(key).path));
  const running = options.observed.services.find(({ Spec }) => Spec.Name === name)?.Spec ?? {};
  const present = { ...options.inUse.get(name), ...keptVolumes(running) };
  return withVolumes(spec, { ...Object.fromEntries(listed), ...present });
}

function maybeRenewed(name: string, spec: ServiceSpec, renewal: Renewal | undefined): ServiceSpec {
  if (!renewal) return spec;
  const isSelected = renewal.services.length === 0 || renewal.services.includes(name);
  if (!isSelected) return spec;
  const newNames = mapValues(
    unnamedVolumes(spec),
    (_oldName, path) => `${volumeName(spec, path)}-${renewal.mark}`,
  );
  return withVolumes(spec, newNames);
}
