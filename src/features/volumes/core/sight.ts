/** What a limited account sees of volumes and folders. */
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import type { Sight, SightRules } from "@/src/model/access/sight.ts";
import type { Volume, VolumeUser } from "@/src/model/data/volume.ts";
import { servicesMounting } from "@/src/model/relations.ts";

export const sight: SightRules = {
  volume: { show: showVolume, names: ({ ID }) => [ID] },
};

/** Shows the data that the person's stacks use or have used, without its other users. */
function showVolume(volume: Volume, { visible, owns }: Sight): Volume | undefined {
  const isOwn = ({ Stack, Slot }: VolumeUser) =>
    owns(Stack) || visible.byName("service", serviceOfSlot(Slot)) !== undefined;
  const Places = volume.Places.map((place) =>
    place.Users ? { ...place, Users: place.Users.filter(isOwn) } : place
  );
  const isUsed = Places.some(({ Users }) => Users?.length) ||
    servicesMounting(visible, volume.ID).length > 0;
  return isUsed ? { ...volume, Places } : undefined;
}
