/** Decides which lost data starts empty, because a person has left it out of the backups. */
import type { Blank } from "@/src/model/data/blank_data.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import { currentUses, stackOfUse } from "@/src/core/data/location/current_data.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { othersMounting } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { isLeft } from "@/src/core/data/location/places.ts";

/** The blanks of the data that the stack's backups leave out. */
export function blanksOfStack(view: View, stack: string): Blank[] {
  const { Exclude = [], Blanks = [] } = view.get("backup", stack) ?? {};
  return Exclude.flatMap((Name) => {
    const known = Blanks.find((blank) => blank.Name === Name);
    if (known) return known;
    // No backup has read the owners yet. A path without a `Birth` is a single file.
    const isDirectory = view.get("volume", Name)?.Places
      .some(({ Birth, Shared }) => !Shared && (Birth || !isFolder(Name)));
    return isDirectory ? { Name, Owners: [] } : [];
  });
}

/** Whether no other app has the data, and no schedule of its own saves it. */
export function isOnlyOfStack(view: View, stack: string, name: string): boolean {
  const volume = view.get("volume", name);
  const uses = (volume?.Places ?? []).flatMap(({ NodeID }) => currentUses(view, volume, NodeID));
  return !volume?.BackupPlan && othersMounting(view, stack, name).length === 0 &&
    uses.every((use) => stackOfUse(view, use) === stack);
}

/** Whether a restore of the stack makes this excluded data again: it is lost, with no way back. */
export function startsBlank(view: View, stack: string, name: string): boolean {
  const volume = view.get("volume", name);
  return isOnlyOfStack(view, stack, name) && (!volume || isLostForGood(view, volume));
}

function isLostForGood(view: View, volume: Volume): boolean {
  const { Places, Copies = [], Awaited = [] } = volume;
  // Such data can return with its disk, or from a copy or a backup. Other files need a person.
  const mayReturn = Copies.length > 0 || Awaited.some(({ BackupAt }) => BackupAt) ||
    Places.some(({ Unmounted, DiskFailed, Other }) => Unmounted || DiskFailed || Other);
  const places = Places.filter(({ NodeID, Dismissed }) => !Dismissed && !isLeft(volume, NodeID));
  const isLost = places.length === 0 ||
    places.some(({ NodeID, GoneAt, Shared }) => !Shared && (GoneAt || !isReady(view, NodeID)));
  return isLost && !mayReturn;
}
