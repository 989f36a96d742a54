/** Tells what is left of an app's data if the disk of its node is lost: backups and copies. */
import { failedBackup, goodBackupAt } from "@/src/core/data/jobs/backup_state.ts";
import { hasCopyOf } from "@/src/core/data/location/places.ts";
import type { View } from "@/src/model/view.ts";
import type { AppBackup, AppStatus } from "../app_status.model.ts";
import { agoText } from "../words.model.ts";
import type { App, AppData } from "./apps.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";
import { backupLookups } from "@/src/features/volumes/inventory/core/backup_lookups.ts";

export function backupOfApp(view: View, app: App): AppBackup {
  if (app.data.length === 0) return backupOfProjectFiles(view, app);
  const wanted = dataToSave(view, app);
  if (wanted.length === 0) return { Kind: "left-out" };
  const times = wanted.flatMap((data) => savedAt(view, app, data) ?? []);
  const [At] = times.sort();
  if (At === undefined) return { Kind: "none" };
  if (wanted.some((data) => hasDamagedBackup(view, data))) return { Kind: "damaged", At };
  const Kind = times.length < wanted.length ? "partial" : "whole";
  const hasFailed = stackBackups(view, app)?.hasLastFailed ||
    wanted.some(({ volume }) => failedBackup(volume));
  return hasFailed ? { Kind, At, HasFailedSince: true } : { Kind, At };
}

/** An app that writes nothing, such as a static site, can still have backups of its files. */
function backupOfProjectFiles(view: View, app: App): AppBackup {
  const { newest, hasLastFailed } = stackBackups(view, app) ?? {};
  if (!newest) return { Kind: "no-data" };
  const { Kind, At } = newest;
  return hasLastFailed && Kind !== "damaged" ? { Kind, At, HasFailedSince: true } : { Kind, At };
}

/** When the app has last started from its backup. Undefined before its first proof. */
export function proofOfApp(view: View, app: App, nowMs: number): AppStatus["Proof"] {
  if (app.kind !== "stack") return undefined;
  return backupLookups(view)?.proofOf(view, app.name, (time) => agoText(time, nowMs));
}

/** Whether some data has neither a standby copy nor a backup that can be read. */
export function hasUnprotectedData(view: View, app: App): boolean {
  return dataToSave(view, app).some((data) => {
    if (hasCopyOf(data.volume, data.place.NodeID)) return false;
    return !savedAt(view, app, data) || hasDamagedBackup(view, data);
  });
}

/** The time of the data's last good backup. */
function savedAt(view: View, { kind, name }: App, data: AppData): string | undefined {
  return goodBackupAt(data.volume, data.place)?.At ??
    backupLookups(view)?.unrecordedAt(view, kind === "stack" ? name : undefined, data);
}

const stackBackups = (view: View, { kind, name }: App) =>
  kind === "stack" ? backupLookups(view)?.factsOf(view, name) : undefined;

/** The app's data, without the data that a person has left out of its backups. */
function dataToSave(view: View, app: App): AppData[] {
  if (app.kind === "stack" && cloneOf(view, app.name)) return [];
  const leftOut = stackBackups(view, app)?.leftOut ?? [];
  return app.data.filter(({ volume }) => !leftOut.includes(volume.ID));
}

function hasDamagedBackup(view: View, { volume, place }: AppData): boolean {
  const backup = goodBackupAt(volume, place);
  const check = backup && backupLookups(view)?.checkOf(view, volume.ID, backup).BackupCheck;
  return Boolean(check?.Damaged);
}
