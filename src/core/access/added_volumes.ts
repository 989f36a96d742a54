import type { Mount } from "../../model/containers/container_spec.ts";
import { plainVolumes } from "../../model/data/plain_volumes.ts";
import { keptByReplicas } from "../../model/data/replica_volumes.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { perObject } from "../../base/per_object.ts";

/** The mounts of volumes, also those that only one of the replicas gets. */
const mountsOf = (spec: ServiceSpec | undefined): Mount[] =>
  (spec?.TaskTemplate?.ContainerSpec?.Mounts ?? [])
    .filter(({ Type, Source }) => Type === "volume" && Source)
    .flatMap((mount) => [
      mount,
      ...Object.values(keptByReplicas(mount)).map((Source) => ({ ...mount, Source })),
    ]);

const volumesOf = (spec: ServiceSpec): string[] => mountsOf(spec).map(({ Source = "" }) => Source);

const volumeSet = perObject((spec: ServiceSpec) => new Set(volumesOf(spec)));

export const hasVolume = (spec: ServiceSpec, name: string): boolean => volumeSet(spec).has(name);

/** The volumes in which `spec` reaches more than `before` does. */
export function addedVolumes(spec: ServiceSpec, before: ServiceSpec | undefined): string[] {
  const had = Map.groupBy(mountsOf(before), ({ Source }) => Source);
  return mountsOf(spec).filter((mount) =>
    !had.get(mount.Source)?.some((old) => includes(old, mount)) || isRedirected(mount, spec, before)
  ).map(({ Source = "" }) => Source);
}

function includes(old: Mount, { ReadOnly = false, VolumeOptions }: Mount): boolean {
  const part = old.VolumeOptions?.Subpath;
  const hasDriver = ({ DriverConfig }: Mount["VolumeOptions"] = {}) =>
    (DriverConfig?.Name || "local") !== "local" ||
    Object.keys(DriverConfig?.Options ?? {}).length > 0;
  return (!old.ReadOnly || ReadOnly) && (!part || part === VolumeOptions?.Subpath) &&
    hasDriver(old.VolumeOptions) === hasDriver(VolumeOptions);
}

/** Whether a template in the volume's name reads a label that has changed. */
function isRedirected({ Source = "" }: Mount, spec: ServiceSpec, before?: ServiceSpec): boolean {
  return Source.includes("{{") &&
    Object.keys({ ...spec.Labels, ...before?.Labels })
      .some((key) => Source.includes(key) && spec.Labels?.[key] !== before?.Labels?.[key]);
}

/** The volumes that nodes must find plain after a person without host access has made a change. */
export function volumesToMark(spec: ServiceSpec, before: ServiceSpec | undefined): string[] {
  const marked = new Set(plainVolumes(before?.Labels));
  return [...volumesOf(spec).filter((name) => marked.has(name)), ...addedVolumes(spec, before)];
}
