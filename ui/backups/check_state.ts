/** What the checks of the repository say of an app's backups. */
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { ago, counted } from "../format.ts";
import { type State, state } from "../states.ts";
import type { BackupCheck } from "@/src/model/data/volume_backup.ts";

/** The worst of `checks` counts. `damaged` is the number of damaged backups, older ones included. */
export function checkState(checks: readonly BackupCheck[], damaged = 0, now = Date.now()): State {
  const times = checks.flatMap(({ CheckedAt }) => CheckedAt ? Date.parse(CheckedAt) : []);
  const isChecked = times.length > 0 && times.length === checks.length;
  const when = isChecked ? `${ago(Math.min(...times), now)} ago` : "not yet";
  if (checks.some(({ Damaged }) => Damaged)) {
    return state("bad", isChecked ? `${when}: damaged` : "damaged");
  }
  if (damaged > 0) return state("busy", `${when}; ${counted(damaged, "older backup")} damaged`);
  if (!isChecked) return state("idle", when);
  return state(
    "ok",
    `${when}, ${checks.every(({ ReadAt }) => ReadAt) ? "all data read" : "structure only"}`,
  );
}

export const damagedCount = (all: readonly ListedVolume[]): number =>
  Math.max(0, ...all.map(({ DamagedBackups = 0 }) => DamagedBackups));

export function volumesCheckState(all: readonly ListedVolume[]): State {
  const saved = all.filter(({ BackupAt, LeftOut }) => BackupAt && !LeftOut);
  return checkState(
    saved.map(({ BackupCheck = {} }) => BackupCheck),
    damagedCount(saved),
  );
}
