/**
 * Gives each replica its own anonymous volumes, as Docker Compose does. A service's spec has the
 * names of the first replica's volumes, and the other replicas' names follow from them. A replica
 * whose container had a volume before that keeps it, under the engine's random name.
 */
import { maybeJson } from "../../base/parse_json.ts";
import { ownLabel } from "../labels/own_labels.ts";
import { isAnonymous, VOLUMES_LABEL } from "./volume.ts";
import type { Mount } from "../containers/container_spec.ts";
import type { TaskSpec } from "../services/service_spec.ts";
import { sharingOf } from "../services/sharing.ts";
import { followsCompose, REPLICAS_LABEL, UNNAMED_LABEL } from "../stacks/compose_labels.ts";

/** A replica's slot, or for a global service the id of its node. */
export type Replica = number | string;

/** Whether the compose file gives the volume no name, and fleet has chosen one. */
const isNamedByFleet = ({ Source, VolumeOptions }: Mount): boolean =>
  Boolean(Source) && VolumeOptions?.Labels?.[UNNAMED_LABEL] !== undefined;

/** The names that fleet has given to the spec's anonymous volumes. */
export const namesByFleet = (spec: TaskSpec | undefined): string[] =>
  (spec?.ContainerSpec?.Mounts ?? []).filter(isNamedByFleet).map(({ Source }) => Source!);

/** The name of a further replica's volume. `first` is the name of the first replica's. */
export const replicaVolume = (first: string, slot: number): string => `${first}.replica-${slot}`;

/** By replica, the volumes with random names that replicas keep in place of the mount's. */
export function keptByReplicas({ VolumeOptions }: Mount): Record<string, string> {
  const text = VolumeOptions?.Labels?.[REPLICAS_LABEL];
  if (text === undefined) return {};
  const entries = Object.entries(maybeJson(text) ?? {});
  return Object.fromEntries(
    entries.filter(([, name]) => typeof name === "string" && isAnonymous(name)),
  );
}

/** The spec with the replica's own volumes. Returns `spec` itself if it needs none. */
export function withReplicaVolumes(spec: TaskSpec, replica: Replica | undefined): TaskSpec {
  const container = spec.ContainerSpec;
  if (replica === undefined || !container?.Mounts?.some(isNamedByFleet)) return spec;
  // With `volumes_from`, the volumes are another service's, and all replicas get the same ones.
  if (sharingOf(container).some(({ key }) => key === "volumes_from")) return spec;
  const Mounts = container.Mounts.map((mount) => mountOfReplica(mount, replica));
  if (Mounts.every((mount, i) => mount === container.Mounts![i])) return spec;
  return { ...spec, ContainerSpec: { ...container, Mounts } };
}

export const isFurtherReplica = (replica: Replica | undefined): replica is number =>
  typeof replica === "number" && replica > 1;

function mountOfReplica(mount: Mount, replica: Replica): Mount {
  if (!isNamedByFleet(mount)) return mount;
  const first = mount.Source!;
  const usual = isFurtherReplica(replica) ? replicaVolume(first, replica) : first;
  // The label grows with the number of replicas, so their tasks do not get it.
  const { [REPLICAS_LABEL]: label, ...Labels } = mount.VolumeOptions!.Labels!;
  if (label === undefined) return usual === first ? mount : { ...mount, Source: usual };
  const Source = keptByReplicas(mount)[replica] ?? usual;
  return { ...mount, Source, VolumeOptions: { ...mount.VolumeOptions, Labels } };
}

/** Under Compose's rules, replicas share their data unless the owner asks for several nodes. */
export function replicasShareData(
  labels: Readonly<Record<string, string>> | undefined,
  spec: TaskSpec | undefined,
): boolean {
  if (!followsCompose(labels) || spec?.Placement?.MaxReplicas) return false;
  return ownLabel(labels, VOLUMES_LABEL) !== "anywhere";
}
