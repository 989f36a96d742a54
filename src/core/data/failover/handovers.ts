/**
 * A handover is a failover to a last copy. The old data then has no write of its own, so its app
 * can return without a person, once the node has confirmed that the files are unchanged.
 */
import type { Volume, VolumePlace } from "../../../model/data/volume.ts";
import type { View } from "../../../model/view.ts";
import { isLeft, placeOn } from "../location/places.ts";
import { projectData } from "../location/project_data.ts";

export type Handover = NonNullable<VolumePlace["HandedOver"]>;

/** The handover of the volume's data on the node, unless a task has used that data since. */
export function handoverOf(volume: Volume | undefined, nodeId: string): Handover | undefined {
  const { HandedOver, UsedAt = "" } = placeOn(volume, nodeId) ?? {};
  return HandedOver && UsedAt < HandedOver.At && isLeft(volume!, nodeId) ? HandedOver : undefined;
}

/** Whether the app has used data on the node, and the node has handed all of it over. */
export function hasHandedOver(view: View, app: string, nodeId: string): boolean {
  const used = projectData(view, app)
    .map(({ name }) => view.get("volume", name))
    .filter((volume) => placeOn(volume, nodeId)?.UsedAt !== undefined);
  return used.length > 0 && used.every((volume) => handoverOf(volume, nodeId));
}

/** The sorted names of all data that the node has handed over at one time. */
export function namesOfHandover(view: View, nodeId: string, { At }: Handover): string[] {
  return [...view.all("volume")]
    .filter((volume) => placeOn(volume, nodeId)?.HandedOver?.At === At)
    .map(({ ID }) => ID)
    .sort();
}

/** After a failover that loses writes, older data on any node can have writes of its own again. */
export function withoutHandovers(volume: Volume): Volume {
  return { ...volume, Places: volume.Places.map(({ HandedOver: _, ...place }) => place) };
}
