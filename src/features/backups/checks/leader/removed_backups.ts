/**
 * Takes the backups that fleet removes on purpose out of the last check's inventory, so that the
 * next check does not report them as lost.
 */
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { currentCheck } from "../../records/model/repository_check.ts";

/**
 * Runs `remove`, which returns the short ids of the backups that it has removed. The stored
 * inventory is empty meanwhile, and stays empty if `remove` fails. The
 * next check then makes a new one. So a crash in the middle cannot make a removed backup look lost.
 */
export async function removingBackups(
  { store, perform }: Pick<JobRun, "store" | "perform">,
  remove: () => Promise<readonly string[]>,
): Promise<void> {
  const check = currentCheck(store);
  if (!check?.Inventory?.length) {
    await remove();
    return;
  }
  await perform("repository.inventory", { id: check.ID, inventory: [] });
  const removedIds = new Set(await remove());
  const inventory = check.Inventory.map((owner) => ({
    ...owner,
    Backups: owner.Backups.filter((id) => !removedIds.has(id)),
  }));
  await perform("repository.inventory", { id: check.ID, inventory });
}
