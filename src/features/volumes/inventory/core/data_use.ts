/** Tells how services use a volume or folder that a node has reported. */
import { servicesMounting } from "@/src/model/relations.ts";
import { innerMounts, isFolder } from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { taskOfSlot } from "@/src/core/data/location/task_data.ts";
import type { Observation } from "./observation.ts";

/**
 * How services reach the data: they mount it by its name, or only through a link in another folder
 * that they mount, or not at all.
 */
export type Use = "name" | "link" | "none";

export function useOf(volume: Volume, observation: Observation): Use {
  if (observation.isInUse) return "name";
  if (servicesMounting(observation.view, volume.ID).length > 0) return "name";
  return isLinkedOut(volume, observation) ? "link" : "none";
}

/**
 * Whether a service mounts this folder below another of its folders, while a link or a network
 * mount puts the data elsewhere. Only then does such an inner folder have a record of its own.
 */
function isLinkedOut(volume: Volume, { view, data, nodeId }: Observation): boolean {
  const mayBeElsewhere = data?.path || data?.isShared;
  if (!mayBeElsewhere || !isFolder(volume.ID)) return false;
  return parentFolders(volume.ID).some((outer) => {
    const outerUsers = placeOn(view.get("volume", outer), nodeId)?.Users ?? [];
    // A removed service has no spec to ask. If it used the outer folder, a recorded link stays.
    const isUserRemoved = outerUsers.some(({ Slot }) => !taskOfSlot(view, Slot));
    if (isUserRemoved && placeOn(volume, nodeId)?.Path) return true;
    return servicesMounting(view, outer)
      .some(({ Spec }) => innerMounts(Spec.TaskTemplate).some(({ name }) => name === volume.ID));
  });
}

const parentFolders = (path: string): string[] =>
  [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index));
