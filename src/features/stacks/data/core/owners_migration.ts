/**
 * Records the stack of each use of a volume, and whether that stack owns the volume. Only evidence
 * counts: the slot `shop_tool.1` can be of the stack `shop`, or of a service in no stack.
 */
import type { Migration } from "@/src/core/control/migrations.ts";
import { serviceOfSlot, taskOfSlot } from "@/src/core/data/location/slots.ts";
import { declaresVolume } from "@/src/model/data/declared_volumes.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import type { VolumePlace, VolumeUser } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../../records/core/stack_services.ts";

export const ownersMigration: Migration = {
  to: 8,
  table: "volume",
  convert(tx, volume) {
    const Places = volume.Places.map((place) => {
      const Users = place.Users?.map((use) => withOwner(tx, volume.ID, place, use)) ?? [];
      return Users.every((use, index) => use === place.Users![index]) ? place : { ...place, Users };
    });
    const isSame = Places.every((place, index) => place === volume.Places[index]);
    if (!isSame) tx.update("volume", { ...volume, Places });
  },
};

/** Returns `use` itself if there is nothing to add. */
function withOwner(view: View, name: string, place: VolumePlace, use: VolumeUser): VolumeUser {
  const Stack = use.Stack ?? stackOfService(view, serviceOfSlot(use.Slot));
  if (Stack === undefined || use.Owns) return use;
  const isDeclared = declaresVolume(taskOfSlot(view, use.Slot)?.Spec, Stack, name);
  const isAnonymous = view.get("stack", Stack)?.Data.some(({ Source }) => Source === name);
  if (isAnonymous && !isFolder(name)) return { ...use, Stack, Owns: true, Unnamed: true };
  if (isDeclared || place.Project === Stack) return { ...use, Stack, Owns: true };
  return use.Stack === Stack ? use : { ...use, Stack };
}

/** The label of the service says it, or else the only stack whose versions list the service. */
function stackOfService(view: View, name: string): string | undefined {
  const service = view.byName("service", name);
  if (service) return stackOf(service) || undefined;
  const listing = [...view.all("version")]
    .filter(({ Parts }) => Parts?.Services.some(({ Name }) => Name === name));
  const [stack, ...others] = new Set(listing.map(({ Stack }) => Stack));
  return others.length === 0 ? stack : undefined;
}
