/**
 * The sentences about damaged backups, for the list of problems, the command line and refused
 * restores.
 */
import { minuteText } from "@/src/model/meta.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { BackupOwner, Damage, DamagedBackups } from "./repository_check.ts";

export const REPAIR = "fleet volume repair";
export const READ_ALL = "fleet volume check --all";

function ownerText(owner: BackupOwner): string {
  if (owner.Of === "cluster") return `the cluster's ${owner.Name}`;
  if (owner.Of === "other") return `${owner.Name} (not of this cluster)`;
  if (owner.Of === "stack") return `stack ${owner.Name}`;
  return dataTitle(owner.Name);
}

/** Names the newest whole backup, or says that there is none. */
export function wholeText(whole: DamagedBackups["Whole"]): string {
  if (!whole) return "there is no whole one";
  return `the newest whole one is ${whole.ID} of ${minuteText(whole.Time)}`;
}

/** Such as `backups 1a2b3c4d, 5e6f7a8b of stack shop (there is no whole one)`. */
export function affectedText(damaged: DamagedBackups): string {
  const noun = damaged.Count === 1 ? "backup" : "backups";
  const unnamed = damaged.Count - damaged.Backups.length;
  const more = unnamed > 0 ? ` and ${unnamed} more` : "";
  const text = `${noun} ${damaged.Backups.join(", ")}${more} of ${ownerText(damaged)}`;
  return hasOneHistory(damaged) ? `${text} (${wholeText(damaged.Whole)})` : text;
}

/**
 * Whether the owner's backups are known to be states of one thing, so one can replace another. The
 * snapshots of images each have another image, and nothing is known of other clusters' snapshots.
 */
function hasOneHistory(owner: BackupOwner): boolean {
  const isImages = owner.Of === "cluster" && owner.Name === "images";
  return owner.Of !== "other" && !isImages;
}

/** What is wrong with the repository itself. */
export function damageText({ Files, LacksKey, IsRepaired }: Damage): string {
  if (LacksKey) {
    return "your password no longer opens the backup repository, so no new machine could recover from it";
  }
  if (IsRepaired) return "the backup repository takes whole backups, but has lost earlier data";
  const flaws = [...Map.groupBy(Files, (file) => file.Flaw)].map(([flaw, files]) =>
    files.length === 1 ? `1 file is ${flaw}` : `${files.length} files are ${flaw}`
  );
  return `the backup repository is damaged (${flaws.join(", ") || "its index lacks data"})`;
}

/** What a person can do about the damage. */
export function damageWayOut({ IsRepaired, Affected }: Damage): string {
  if (!IsRepaired) return REPAIR;
  if (Affected.every((owner) => owner.Of === "other")) return "remove these with restic forget";
  return `back up again, which can make them whole; then remove the rest with ${REPAIR} --forget`;
}

/**
 * The refusal of a restore that names no backup, if the newest one is damaged.
 * @param flag the command's option that chooses a backup
 */
export function damagedChoiceText(
  id: string,
  whole: DamagedBackups["Whole"],
  flag: string,
): string {
  const wayOut = whole ? `add ${flag} ${whole.ID}, or try ${REPAIR}` : `try ${REPAIR}`;
  return `the newest backup ${id} is damaged, and ${wholeText(whole)}: ${wayOut}`;
}

/** A person who names a damaged backup is only warned, because a check can be too strict. */
export const damagedWarning = (id: string): string =>
  `the last check has found backup ${id} damaged, so its restore may fail`;
