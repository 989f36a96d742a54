/** What a limited account sees of volumes, folders and their backups. */
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import type { Sight, SightRules } from "@/src/model/access/sight.ts";
import type { Volume, VolumeUser } from "@/src/model/data/volume.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { ALL_STACKS, type StackBackups } from "@/src/features/backups/model/stack_backup.ts";

export const sight: SightRules = {
  volume: { show: showVolume, names: ({ ID }) => [ID] },
  backup: { show: showBackups },
  // It says which backups are damaged. Routes show that only for the backups that they list.
  check: { show: (checks) => checks },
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

/** The schedule of all stacks applies to the person's stacks too. */
function showBackups(backups: StackBackups, { owns }: Sight): StackBackups | undefined {
  const { ID, Version, CreatedAt, UpdatedAt, Plan } = backups;
  if (ID === ALL_STACKS) return { ID, Version, CreatedAt, UpdatedAt, ...(Plan && { Plan }) };
  return owns(ID) ? backups : undefined;
}
