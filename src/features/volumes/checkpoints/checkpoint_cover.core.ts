/** Decides which of a stack's data a checkpoint saves, and why it lacks the rest (`uncovered`). */
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { View } from "@/src/model/view.ts";
import { droppedDatasets, stackOf } from "../inventory/core/stack_data.ts";
import { type Cover, type Location, partAround, partOf, partsOf } from "../inventory/core/cover.ts";
import { applyExclusions } from "../inventory/core/exclusions.ts";
import { dataOutside, mountsOf } from "../inventory/core/unsaved_data.ts";
import type { StackPart } from "../jobs/stack_data.model.ts";
import { isListedAsShared } from "@/src/model/data/shared_data.ts";
import { keptByReplicas, namesByFleet } from "@/src/model/data/replica_volumes.ts";

/**
 * A checkpoint saves the data that the services `specs` write to. Data that is shared with
 * another stack stays out, because a rollback must not undo what that stack has written.
 */
export function checkpointCover(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  excluded: readonly string[],
): Cover {
  const mounts = specs.flatMap(mountsOf);
  const written = new Set(mounts.filter((mount) => mount.writes).map((mount) => mount.name));
  const onlyRead = new Set(mounts.map((mount) => mount.name)).difference(written);
  // Of the parts that the services use, the update can change all that they do not only read.
  const usedParts = partsUsedBy(view, stack, specs);
  const changingParts = usedParts.filter((part) => !onlyRead.has(part.Name));
  // Of those, the checkpoint saves the parts in which no other stack keeps data.
  const sharedData = sharedWithOtherStacks(view, stack, changingParts);
  const ownParts = changingParts
    .filter((part) => !sharedData.some((data) => data.Name === part.Name));
  // The services can also write to data that is no part at all, such as a network file system.
  const dataInNoPart = dataOutside(view, specs, changingParts)
    .filter((data) => !onlyRead.has(data.Name));
  // A part inside a saved part is saved with it, even if it is shared or only read.
  const parts = usedParts
    .filter((part) => ownParts.includes(part) || partAround(view, part, ownParts));
  return applyExclusions(view, { parts, uncovered: [...sharedData, ...dataInNoPart] }, excluded);
}

/** The stack's data that these services mount, also if the stack has dropped it for now. */
function partsUsedBy(view: View, stack: string, specs: readonly ServiceSpec[]): StackPart[] {
  const mounted = new Set(specs.flatMap(ownNames));
  const withOwnNames = specs.filter(hasNamesPerReplica).map((spec) => spec.Name);
  const current = partsOf(view, stack).filter(({ Name, Slots }) =>
    mounted.has(Name) || Slots.some((slot) => withOwnNames.includes(serviceOfSlot(slot)))
  );
  return [...current, ...droppedDatasets(view, stack, mounted).map(partOf)];
}

/** The names of the service's mounts, without the folders that all nodes share. */
const ownNames = (spec: ServiceSpec): string[] =>
  mountsOf(spec).filter((mount) => !isFolder(mount.name) || !isListedAsShared(spec.Labels, mount))
    .map(({ name }) => name);

/** A template in a mount's source gives each replica other names, and so does an anonymous volume. */
function hasNamesPerReplica(spec: ServiceSpec): boolean {
  const mounts = spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  if (mounts.some(({ Source }) => Source?.includes("{{"))) return true;
  if (mounts.some((mount) => Object.keys(keptByReplicas(mount)).length > 0)) return true;
  return (spec.Mode?.Replicated?.Replicas ?? 1) > 1 && namesByFleet(spec.TaskTemplate).length > 0;
}

function sharedWithOtherStacks(view: View, stack: string, parts: readonly Location[]): Uncovered[] {
  const otherSpecs = [...view.all("service")]
    .filter((service) => stackOf(service) !== stack)
    .map((service) => service.Spec)
    .sort((a, b) => a.Name! < b.Name! ? -1 : 1);
  return parts.flatMap((part): Uncovered[] => {
    const user = otherSpecs.find((spec) => keepsDataIn(view, spec, part))?.Name;
    return user ? [{ Name: part.Name, Reason: "shared", With: user }] : [];
  });
}

/**
 * Whether a service keeps data of its own in the part. A file manager that mounts the folder around
 * the part does not. Otherwise one file manager would cost every database its checkpoint.
 */
function keepsDataIn(view: View, spec: ServiceSpec, part: Location): boolean {
  return mountsOf(spec).some((mount) => {
    if (!mount.writes || !liesIn(view, mount.name, part.Name, part.NodeID)) return false;
    const nodeIds = nodesWithDataOf(view, spec, mount.name);
    // A service whose data is on no node yet may still come to the part's node.
    return nodeIds.length === 0 || nodeIds.includes(part.NodeID);
  });
}

/** The nodes on which the service's slots have their current data `name`. */
function nodesWithDataOf(view: View, spec: ServiceSpec, name: string): string[] {
  const volume = view.get("volume", name);
  if (!volume) return [];
  return volume.Places
    .map((place) => place.NodeID)
    .filter((nodeId) =>
      slotsWithDataOn(volume, nodeId).some((slot) => serviceOfSlot(slot) === spec.Name)
    );
}
