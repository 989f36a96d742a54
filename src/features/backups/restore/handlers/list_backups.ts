/** Lists the backups of stacks, from which a restore, a download or a recovery chooses. */
import type { Backend } from "@/src/api/backend.ts";
import { BACKUP_CALLS } from "../../repository/model/backup_calls.ts";
import { askAnyNode, withChecks } from "../../repository/handlers/read_repository.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { StackBackup } from "../../records/model/stack_backup.ts";
import { isRestricted } from "../core/stack_rehearsal.ts";

/**
 * Lists the repository's backups of one stack, or of all stacks without `stack`. They come newest
 * first, with this cluster's backups before those of other clusters.
 */
export async function stackBackups(
  own: Backend,
  signal: AbortSignal,
  stack?: string,
): Promise<StackBackup[]> {
  const answer = await askAnyNode(own, BACKUP_CALLS["backup-stacks"], { stack }, signal);
  return (await withChecks(own, answer))
    .toSorted((a, b) => Number(a.Foreign ?? false) - Number(b.Foreign ?? false));
}

/**
 * The stack's backups that the person may see. A person who may only deploy some stacks gets none
 * from other clusters, because a stack of the same name there is not theirs.
 */
export async function backupsOf(
  own: Backend,
  stack: string,
  person: Person | undefined,
  signal: AbortSignal,
): Promise<StackBackup[]> {
  return (await stackBackups(own, signal, stack))
    .filter(({ Stack, Foreign }) => Stack === stack && !(Foreign && isRestricted(person)));
}
