/** Finds the backups of a stack's data that are not the stack's own, as after a rename of the app. */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { goodBackup } from "@/src/core/data/jobs/backup_state.ts";
import type { View } from "@/src/model/view.ts";
import { stackDatasets } from "@/src/features/volumes/inventory/core/stack_data.ts";

/**
 * For a stack that has no backup in the repository.
 * @throws FleetError not-found if other backups have its data, with the command that restores it
 */
export function checkNoOtherBackups(view: View, stack: string): void {
  const names = new Set(stackDatasets(view, stack).map(({ name }) => name));
  const saved = [...names].flatMap((name) => {
    const volume = view.get("volume", name);
    const backup = volume && goodBackup(volume);
    return backup && backup.Stack !== stack ? { name, owner: backup.Stack ?? name } : [];
  });
  if (saved.length === 0) return;
  const owners = [...new Set(saved.map(({ owner }) => owner))].join(", ");
  const command = `fleet volume restore ${saved.map(({ name }) => shellWord(name)).join(" ")}`;
  throw new FleetError(
    "not-found",
    `the repository has no backup of the stack ${stack}, but the backups of ${owners} have its data: restore that with ${command}`,
  );
}
