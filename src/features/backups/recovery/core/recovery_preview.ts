/** Says before a recovery which backup each app gets. */
import type { View } from "@/src/model/view.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { timeMs } from "@/src/model/meta.ts";
import { stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { backupIdOf, type Snapshot } from "../../records/model/snapshot.ts";
import { laterPaths } from "../../restore/core/moved_project.ts";
import { snapshotsForAll } from "../../restore/core/restore_plan.ts";
import type { AppPreview, RecoveryPreview } from "../recovery.model.ts";
import { backupNotes } from "./recovery_plan.ts";
import { lostProjectFiles } from "./lost_project_files.ts";
import { type SavedData, savedData } from "./lost_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { kinship } from "@/src/model/data/volume_backup.ts";
import { isWanted } from "@/src/features/volumes/inventory/core/data_owners.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { withPresentPaths } from "../../restore/core/moved_snapshots.ts";

/** One node's volume or folder, with the snapshot that brings it back. */
interface AppData {
  readonly app: string;
  readonly name: string;
  readonly snapshot: Snapshot | undefined;
  readonly startsEmpty: boolean;
}

/** @param view the saved state */
export function previewRecovery(view: View, listed: readonly Snapshot[]): RecoveryPreview {
  const snapshots = withPresentPaths(view, listed);
  const byName = Map.groupBy(snapshotsForAll(view, snapshots), ({ Volume }) => Volume);
  const ofVolumes = [...view.all("volume")].flatMap((volume) =>
    currentData(view, volume, byName.get(volume.ID) ?? []).flatMap(({ entry, snapshot, waits }) =>
      appsOf(volume, entry.Slots).map((app): AppData => ({
        app,
        name: volume.ID,
        snapshot,
        startsEmpty: !snapshot && !waits && volume.Places.some(({ Filled }) => Filled),
      }))
    )
  ).filter(({ app, name }) => laterPaths(view, app, name).length === 0);
  const ofProjects = [...lostProjectFiles(view, snapshots).keys()].flatMap((name) => {
    const [snapshot] = byName.get(name) ?? [];
    return snapshot?.Stack ? { app: snapshot.Stack, name, snapshot, startsEmpty: false } : [];
  });
  const data: AppData[] = [...ofVolumes, ...ofProjects];
  const running = [...view.all("service")].map((service) => stackOf(service) || service.Spec.Name!);
  const apps = new Set([
    ...running,
    ...data.filter(({ snapshot }) => snapshot).map(({ app }) => app),
  ]);
  const emptied = data.filter(({ app, startsEmpty }) => startsEmpty && running.includes(app));
  return {
    Apps: [...apps].sort().map((app) => previewOf(app, data.filter((part) => part.app === app))),
    Notes: backupNotes(view, data.flatMap(({ snapshot }) => snapshot ?? []), snapshots),
    Emptied: [
      ...new Set(
        emptied.map(({ app, name }) =>
          `${dataTitle(name)} of ${app} has no backup, and starts empty unless this machine has it`
        ),
      ),
    ],
  };
}

/**
 * A node can stay on record for a service that was renamed or removed, while the app has gone on
 * with the data on another node. The app lacks nothing then, so that record is left out.
 */
function currentData(view: View, volume: Volume, snapshots: readonly Snapshot[]): SavedData[] {
  const all = savedData(view, volume, snapshots);
  const saved = all.filter(({ snapshot }) => snapshot);
  const isSuperseded = ({ entry: { Slots }, snapshot }: SavedData): boolean => {
    if (snapshot || Slots.some((slot) => isWanted(view, slot, volume.ID))) return false;
    const apps = appsOf(volume, Slots);
    return saved.some(({ entry }) =>
      kinship(entry.Slots, Slots) !== "sibling" &&
      appsOf(volume, entry.Slots).some((app) => apps.includes(app))
    );
  };
  return all.filter((data) => !isSuperseded(data));
}

/** The stacks of these slots, and their services outside all stacks. */
function appsOf({ Places }: Volume, slots: readonly string[]): string[] {
  const users = Places.flatMap(({ Users = [] }) => Users);
  const appOf = (slot: string) =>
    users.find(({ Slot }) => Slot === slot)?.Stack ?? serviceOfSlot(slot);
  return [...new Set(slots.map(appOf))];
}

function previewOf(Name: string, data: readonly AppData[]): AppPreview {
  const byBackup = Map.groupBy(data.flatMap(({ snapshot }) => snapshot ?? []), backupIdOf);
  const Backups = [...byBackup].map(([ID, [first]]) => ({ ID, Time: first!.Time }))
    .sort((a, b) => timeMs(b.Time) - timeMs(a.Time));
  const unsaved = data.filter(({ snapshot }) => !snapshot).map(({ name }) => name);
  return { Name, Backups, Unsaved: [...new Set(unsaved)].sort() };
}
