/**
 * Notices backups that have vanished from the repository. restic cannot, because a snapshot whose
 * file is gone leaves no trace. So each check stores an inventory of the backups' ids, and the next
 * check compares it with the repository.
 */
import { timeMs } from "@/src/model/meta.ts";
import type { Inspection } from "../check_calls.model.ts";
import type { Inventory } from "../../records/model/repository_check.ts";
import { type OwnedBackup, ownerKey } from "./owned_backups.ts";

const MAX_BACKUPS = 2_000;
const MAX_OWNERS = 100;

type VanishedBackup = Omit<OwnedBackup, "needs">;

/**
 * The backups that should be in the repository and are not, followed by those that were found. A
 * vanished backup `needs` its own snapshot, which is missing, so later steps count it as damaged.
 */
export function withVanished(found: readonly OwnedBackup[], request: Inspection): OwnedBackup[] {
  const newest = vanishedNewest(found, request.expected);
  const knownIds = new Set([...found, ...newest].map((backup) => backup.ID));
  const older = vanishedFromInventory(request.known?.Inventory ?? [], knownIds);
  const vanished = [...newest, ...older].map((backup) => ({ ...backup, needs: [backup.ID] }));
  return [...vanished, ...found];
}

/**
 * The leader expects the newest backup of each stack and volume. Keep rules never remove the
 * newest one, so its absence is a loss unless its owner has got a newer one meanwhile.
 */
function vanishedNewest(
  found: readonly OwnedBackup[],
  expected: readonly VanishedBackup[],
): VanishedBackup[] {
  const foundIds = new Set(found.map((backup) => backup.ID));
  const foundByOwner = Map.groupBy(found, ownerKey);
  return expected.filter((backup) => {
    if (foundIds.has(backup.ID)) return false;
    const ownBackups = foundByOwner.get(ownerKey(backup)) ?? [];
    return !ownBackups.some((other) => timeMs(other.Time) > timeMs(backup.Time));
  });
}

/**
 * The backups of the last check's inventory that are not in `knownIds`. They have an empty time,
 * because the inventory stores only ids.
 */
function vanishedFromInventory(
  inventory: Inventory,
  knownIds: ReadonlySet<string>,
): VanishedBackup[] {
  return inventory.flatMap(({ Backups, ...owner }) =>
    Backups.filter((id) => !knownIds.has(id)).map((id) => ({ ...owner, ID: id, Time: "" }))
  );
}

/** The ids of the backups of stacks and volumes by owner, as far as the limits above allow. */
export function inventoryOf(backups: readonly OwnedBackup[]): Inventory {
  const dataBackups = backups.filter((backup) => backup.Of === "stack" || backup.Of === "volume");
  const byOwner = Map.groupBy(dataBackups.slice(0, MAX_BACKUPS), ownerKey);
  return [...byOwner.values()].slice(0, MAX_OWNERS).map((ownBackups) => {
    const { Of, Name } = ownBackups[0]!;
    return { Of, Name, Backups: ownBackups.map((backup) => backup.ID) };
  });
}
