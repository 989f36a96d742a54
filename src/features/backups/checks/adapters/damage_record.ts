/**
 * Turns the damage that a check has confirmed into the record that the managers store. A repair
 * brings no data back, so a repaired repository can still have damaged backups.
 */
import type { Inspection } from "../check_calls.model.ts";
import {
  type Damage,
  type DamagedBackups,
  MAX_DAMAGED,
} from "../../records/model/repository_check.ts";
import type { ConfirmedDamage } from "./confirm_damage.ts";
import { type OwnedBackup, ownerKey } from "./owned_backups.ts";

/** The order of owners in messages: apps come first. */
const OWNER_ORDER = ["stack", "volume", "cluster", "other"];

/**
 * Returns undefined if nothing is damaged.
 * @param lacksKey whether the person's password no longer opens the repository
 */
export function damageRecord(
  confirmed: ConfirmedDamage,
  request: Inspection,
  lacksKey: boolean,
): Damage | undefined {
  const { badFiles, damagedIds, listedIds, backups } = confirmed;
  // `needs` has the ids of the backup's snapshots. Each must be there, and undamaged.
  const isDamaged = (backup: OwnedBackup): boolean =>
    backup.needs.some((id) => damagedIds.has(id) || !listedIds.has(id));
  const ids = new Set([...backups.filter(isDamaged).map((backup) => backup.ID), ...damagedIds]);
  if (ids.size === 0 && badFiles.length === 0 && !lacksKey) return undefined;

  const damage: Damage = {
    Files: badFiles,
    Snapshots: [...ids].slice(0, MAX_DAMAGED.snapshots),
    Affected: affectedOwners(backups, isDamaged),
  };
  if (lacksKey) return { ...damage, LacksKey: true };
  return needsRepair(damage, damagedIds, request) ? damage : { ...damage, IsRepaired: true };
}

/** An entry for each owner with a damaged backup. `backups` are sorted newest first. */
function affectedOwners(
  backups: readonly OwnedBackup[],
  isDamaged: (backup: OwnedBackup) => boolean,
): DamagedBackups[] {
  const affected: DamagedBackups[] = [];
  for (const ownBackups of Map.groupBy(backups, ownerKey).values()) {
    const damaged = ownBackups.filter(isDamaged);
    if (damaged.length === 0) continue;
    const { Of, Name } = ownBackups[0]!;
    const whole = ownBackups.find((backup) => !isDamaged(backup));
    affected.push({
      Of,
      Name,
      Count: damaged.length,
      Backups: damaged.slice(0, MAX_DAMAGED.backups).map((backup) => backup.ID),
      ...(whole && { Whole: { ID: whole.ID, Time: whole.Time } }),
    });
  }
  affected.sort((a, b) => OWNER_ORDER.indexOf(a.Of) - OWNER_ORDER.indexOf(b.Of));
  return affected.slice(0, MAX_DAMAGED.subjects);
}

/** Whether new backups could rely on the lost data, and so be damaged too. */
function needsRepair(
  damage: Damage,
  damagedIds: ReadonlySet<string>,
  request: Inspection,
): boolean {
  if (damage.Files.length > 0) return true;
  const lastDamage = request.known?.Damage;
  // Files with changed bytes come first in the record. If the last possible entry is one of them,
  // the list may have been cut, and a repair has then missed the remaining ones.
  const wasFullOfChangedFiles = lastDamage?.Files[MAX_DAMAGED.files - 1]?.Flaw === "changed";
  if (wasFullOfChangedFiles) return true;
  if (request.isAfterRepair) return false;
  return hasNewDamage(damage, damagedIds, lastDamage);
}

/** Whether more snapshots are damaged than those that stayed damaged after the last repair. */
function hasNewDamage(
  damage: Damage,
  damagedIds: ReadonlySet<string>,
  lastDamage: Damage | undefined,
): boolean {
  if (!lastDamage?.IsRepaired) return damagedIds.size > 0;
  if (lastDamage.Snapshots.length < MAX_DAMAGED.snapshots) {
    return !damagedIds.isSubsetOf(new Set(lastDamage.Snapshots));
  }
  // The last record had no room for all ids, but it has their number for each owner.
  const lastCounts = new Map(lastDamage.Affected.map((owner) => [ownerKey(owner), owner.Count]));
  return damage.Affected.some((owner) => owner.Count > (lastCounts.get(ownerKey(owner)) ?? 0));
}
